package rabbitmq

import (
	"encoding/binary"
	"errors"
	"io"
)

// Frame types.
const (
	methodFrame    = 1
	headerFrame    = 2
	bodyFrame      = 3
	heartbeatFrame = 8
)

const (
	frameEnd = 0xCE
	// maxFrame includes the frameOverhead bytes around the payload.
	maxFrame      = 128 << 10
	frameOverhead = 8
)

// A method has its class ID in the upper half and its method ID in the lower. The method that
// confirms another one usually has the next ID.
type method uint32

const (
	connectionStart   method = 10<<16 | 10
	connectionStartOK method = 10<<16 | 11
	connectionTune    method = 10<<16 | 30
	connectionTuneOK  method = 10<<16 | 31
	connectionOpen    method = 10<<16 | 40
	connectionClose   method = 10<<16 | 50
	channelOpen       method = 20<<16 | 10
	channelClose      method = 20<<16 | 40
	channelCloseOK    method = 20<<16 | 41
	exchangeDeclare   method = 40<<16 | 10
	exchangeDelete    method = 40<<16 | 20
	queueDeclare      method = 50<<16 | 10
	queueBind         method = 50<<16 | 20
	basicPublish      method = 60<<16 | 40
	basicReturn       method = 60<<16 | 50
	basicGet          method = 60<<16 | 70
	basicGetEmpty     method = 60<<16 | 72
	basicAck          method = 60<<16 | 80
	basicNack         method = 60<<16 | 120
	confirmSelect     method = 85<<16 | 10
)

type frame struct {
	kind    byte
	channel uint16
	payload []byte
}

var errProtocol = errors.New("the client violated the protocol")

// readFrame returns the next frame that is not a heartbeat.
func readFrame(r io.Reader) (frame, error) {
	for {
		var header [7]byte
		if _, err := io.ReadFull(r, header[:]); err != nil {
			return frame{}, err
		}
		size := binary.BigEndian.Uint32(header[3:])
		if size > maxFrame-frameOverhead {
			return frame{}, errProtocol
		}
		rest := make([]byte, size+1)
		if _, err := io.ReadFull(r, rest); err != nil || rest[size] != frameEnd {
			return frame{}, errProtocol
		}
		if header[0] != heartbeatFrame {
			return frame{header[0], binary.BigEndian.Uint16(header[1:]), rest[:size]}, nil
		}
	}
}

func (f frame) append(b []byte) []byte {
	return append(encode(b, f.kind, f.channel, f.payload), frameEnd)
}

// encode appends fields to b. A string is a short string, and a []byte a long string or a table.
func encode(b []byte, fields ...any) []byte {
	for _, field := range fields {
		switch v := field.(type) {
		case string:
			b = append(append(b, byte(len(v))), v...)
		case []byte:
			b = append(binary.BigEndian.AppendUint32(b, uint32(len(v))), v...)
		default:
			b, _ = binary.Append(b, binary.BigEndian, v) // an integer of fixed size
		}
	}
	return b
}

// fields decodes the arguments of a method. Missing fields are zero.
type fields []byte

func (f *fields) take(n uint64) []byte {
	n = min(n, uint64(len(*f)))
	taken := (*f)[:n]
	*f = (*f)[n:]
	return taken
}

func (f *fields) number(size uint64) (n uint64) {
	for _, b := range f.take(size) {
		n = n<<8 | uint64(b)
	}
	return n
}

func (f *fields) shortString() string { return string(f.take(f.number(1))) }

func (f *fields) longString() []byte { return f.take(f.number(4)) }
