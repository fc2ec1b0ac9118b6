package ttlv

// Tag identifies the meaning of an item.
type Tag uint32

// The tags of the Get operation.
const (
	Authentication         Tag = 0x42000C
	BatchCount             Tag = 0x42000D
	BatchItem              Tag = 0x42000F
	Credential             Tag = 0x420023
	CredentialType         Tag = 0x420024
	CredentialValue        Tag = 0x420025
	CryptographicAlgorithm Tag = 0x420028
	CryptographicLength    Tag = 0x42002A
	KeyBlock               Tag = 0x420040
	KeyFormatType          Tag = 0x420042
	KeyMaterial            Tag = 0x420043
	KeyValue               Tag = 0x420045
	KeyWrappingData        Tag = 0x420046
	ObjectType             Tag = 0x420057
	Operation              Tag = 0x42005C
	ProtocolVersion        Tag = 0x420069
	ProtocolVersionMajor   Tag = 0x42006A
	ProtocolVersionMinor   Tag = 0x42006B
	RequestHeader          Tag = 0x420077
	RequestMessage         Tag = 0x420078
	RequestPayload         Tag = 0x420079
	ResponseHeader         Tag = 0x42007A
	ResponseMessage        Tag = 0x42007B
	ResponsePayload        Tag = 0x42007C
	ResultMessage          Tag = 0x42007D
	ResultReason           Tag = 0x42007E
	ResultStatus           Tag = 0x42007F
	SymmetricKey           Tag = 0x42008F
	UniqueIdentifier       Tag = 0x420094
	Username               Tag = 0x420099
	Password               Tag = 0x4200A1
)

// Values of enumerations. Each name begins with the enumeration's.
const (
	CredentialTypePassword = 1
	KeyFormatTypeRaw       = 1
	ObjectTypeSymmetricKey = 2
	ObjectTypeSecretData   = 7
	OperationGet           = 10

	ResultStatusSuccess = 0
	ResultStatusFailed  = 1

	ResultReasonItemNotFound          = 1
	ResultReasonAuthenticationFailed  = 3
	ResultReasonOperationNotSupported = 5
	ResultReasonPermissionDenied      = 12
	ResultReasonGeneralFailure        = 0x100
)

// Version returns the item that announces KMIP 1.2, which PyKMIP's client also speaks.
func Version() Item {
	return Structure(ProtocolVersion, Integer(ProtocolVersionMajor, 1), Integer(ProtocolVersionMinor, 2))
}
