package host

import (
	"errors"
	"fmt"
	"io"

	"apus/impl/lib/textfile"
)

// ErrTooLarge means that a file exceeds the caller's size limit. Test for it with errors.Is.
var ErrTooLarge = errors.New("too large")

// ReadFile returns the content of a file of at most limit bytes. For a larger file it returns
// ErrTooLarge, never a prefix.
func ReadFile(fs FS, name string, limit int64) ([]byte, error) {
	f, err := fs.OpenFile(name, ReadOnly, 0)
	if err != nil {
		return nil, err
	}
	defer f.Close() // only read
	text, err := io.ReadAll(io.LimitReader(f, limit+1))
	if err != nil {
		return nil, err
	}
	if int64(len(text)) > limit {
		return nil, fmt.Errorf("%s is %w: it has more than %d bytes", name, ErrTooLarge, limit)
	}
	return text, nil
}

// ReadText is like ReadFile for a file that a person may have saved; see [textfile.Decode].
func ReadText(fs FS, name string, limit int64) ([]byte, error) {
	raw, err := ReadFile(fs, name, limit)
	if err != nil {
		return nil, err
	}
	text, err := textfile.Decode(string(raw))
	if err != nil {
		return nil, fmt.Errorf("%s %w", name, err)
	}
	return []byte(text), nil
}

// ReadRawText is like ReadText for a format that allows any bytes, such as a configuration file.
// It does not decode them; see [textfile.Normalize].
func ReadRawText(fs FS, name string, limit int64) ([]byte, error) {
	raw, err := ReadFile(fs, name, limit)
	if err != nil {
		return nil, err
	}
	return []byte(textfile.Normalize(string(raw))), nil
}
