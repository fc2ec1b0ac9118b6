package kmip

import (
	"errors"
	"fmt"

	"apus/impl/client/kmip/ttlv"
)

// Key is a symmetric key.
type Key struct {
	Algorithm Algorithm
	// Bits is the length that the server declares.
	Bits     int
	Material []byte
}

// Algorithm is a value of KMIP's Cryptographic Algorithm enumeration.
type Algorithm uint32

// Common algorithms.
const (
	TripleDES  Algorithm = 2
	AES        Algorithm = 3
	HMACSHA256 Algorithm = 9
)

func (a Algorithm) String() string {
	switch a {
	case TripleDES:
		return "3DES"
	case AES:
		return "AES"
	case HMACSHA256:
		return "HMAC-SHA256"
	}
	return fmt.Sprintf("algorithm %d", uint32(a))
}

// Errors that a server reports. Test for them with errors.Is.
var (
	ErrNotFound     = errors.New("the key does not exist")
	ErrDenied       = errors.New("access is denied; check the client certificate and the credentials")
	ErrNotSymmetric = errors.New("the object is not a symmetric key")
)

func getRequest(id, username, password string) ttlv.Item {
	var authentication ttlv.Item
	if username != "" {
		authentication = ttlv.Structure(ttlv.Authentication, ttlv.Structure(ttlv.Credential,
			ttlv.Enumeration(ttlv.CredentialType, ttlv.CredentialTypePassword),
			ttlv.Structure(ttlv.CredentialValue, ttlv.Text(ttlv.Username, username), ttlv.Text(ttlv.Password, password))))
	}
	return ttlv.Structure(ttlv.RequestMessage,
		ttlv.Structure(ttlv.RequestHeader, ttlv.Version(), authentication, ttlv.Integer(ttlv.BatchCount, 1)),
		ttlv.Structure(ttlv.BatchItem,
			ttlv.Enumeration(ttlv.Operation, ttlv.OperationGet),
			ttlv.Structure(ttlv.RequestPayload, ttlv.Text(ttlv.UniqueIdentifier, id))))
}

func parseGetResponse(response ttlv.Item) (Key, error) {
	result := response.Find(ttlv.BatchItem)
	status := result.Find(ttlv.ResultStatus)
	if response.Tag() != ttlv.ResponseMessage || !status.Present() {
		return Key{}, errors.New("the response has no result")
	}
	if status.Number() != ttlv.ResultStatusSuccess {
		return Key{}, failure(result)
	}
	block := result.Find(ttlv.ResponsePayload, ttlv.SymmetricKey, ttlv.KeyBlock)
	key := Key{
		Algorithm: Algorithm(block.Find(ttlv.CryptographicAlgorithm).Number()),
		Bits:      int(block.Find(ttlv.CryptographicLength).Number()),
		Material:  block.Find(ttlv.KeyValue, ttlv.KeyMaterial).Bytes(),
	}
	switch {
	case !block.Present():
		return Key{}, ErrNotSymmetric
	case block.Find(ttlv.KeyWrappingData).Present():
		return Key{}, errors.New("the key is wrapped; it must be stored without a wrapping key")
	case block.Find(ttlv.KeyFormatType).Number() != ttlv.KeyFormatTypeRaw || len(key.Material) == 0:
		return Key{}, errors.New("the key is not in raw format")
	}
	return key, nil
}

// failure returns the error for a batch item that did not succeed.
func failure(result ttlv.Item) error {
	var err error
	switch reason := result.Find(ttlv.ResultReason).Number(); reason {
	case ttlv.ResultReasonItemNotFound:
		err = ErrNotFound
	case ttlv.ResultReasonAuthenticationFailed, ttlv.ResultReasonPermissionDenied:
		err = ErrDenied
	default:
		err = fmt.Errorf("the operation failed with reason %d", reason)
	}
	return fmt.Errorf("%w (server message: %.200q)", err, result.Find(ttlv.ResultMessage).Text())
}
