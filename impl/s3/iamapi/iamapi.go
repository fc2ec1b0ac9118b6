// Package iamapi has the documents of Amazon's IAM and STS protocols as apus serves them. Package iamclient
// sends the requests.
//
// A request is a form with an Action, sent by POST to "/" and signed with Signature Version 4. Fields and
// parameters that Amazon lacks are marked as extensions; its SDKs ignore them.
package iamapi

import (
	"cmp"
	"crypto/sha256"
	"encoding/xml"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"
)

// IsSTS reports whether an action belongs to STS, and not to IAM.
func IsSTS(action string) bool {
	return strings.HasPrefix(action, "AssumeRole") || action == "GetCallerIdentity" || action == "GetSessionToken"
}

// The values of a Status.
const (
	Active   = "Active"
	Inactive = "Inactive"
)

// Root is the name of the user whom every account has, and whom no other IAM user can change.
const Root = "root"

// The beginnings of generated access keys.
const (
	KeyPrefix     = "APUK"
	SessionPrefix = "APUS"
	// KeyLength is the length of a generated access key.
	KeyLength = 20
)

// TokenPrefix begins the tokens that IAM users get for the Swift API.
const TokenPrefix = "IAM_tk"

// ValidKey and ValidSecret match the access keys and secrets that a client can choose.
var (
	ValidKey    = regexp.MustCompile(`^[\w+=.@-]{3,128}$`)
	ValidSecret = regexp.MustCompile(`^[!-~]{8,128}$`)
)

// IsGenerated reports whether an access key has the form of those that apus generates.
func IsGenerated(key string) bool {
	return len(key) == KeyLength && (strings.HasPrefix(key, KeyPrefix) || strings.HasPrefix(key, SessionPrefix))
}

// IsSessionKey reports whether an access key has the form of a session's, which no client can choose.
func IsSessionKey(key string) bool { return IsGenerated(key) && strings.HasPrefix(key, SessionPrefix) }

// SecretDigest lets a client find out whether an access key has a certain secret, without sending the secret. The
// client passes the result as the parameter SecretDigest of ListAccessKeys, which is an extension. The server then sets
// HasSecret on the key if the digest matches.
func SecretDigest(key, secret string) string { return Document(key + ":" + secret).Digest() }

// HasSecret reports whether a result of ListAccessKeys has a key that matches the request's SecretDigest. It is always
// false if the server is of a release without that extension.
func (r *Result) HasSecret() bool {
	return slices.ContainsFunc(r.AccessKeyMetadata.All(), func(k AccessKey) bool { return k.HasSecret })
}

// List is a list in a document. Unlike a slice, an empty one is not omitted.
type List[T any] struct {
	Members []T `xml:"member"`
}

// All returns the members of a list that may be nil.
func (l *List[T]) All() []T {
	if l == nil {
		return nil
	}
	return l.Members
}

// ListOf returns a list of the members.
func ListOf[T any](members []T) *List[T] { return &List[T]{members} }

// Entity is a user, a group, a role, a managed policy or an OIDC provider.
type Entity struct {
	Arn                      string
	Path                     string     `xml:",omitempty" json:",omitempty"`
	UserName                 string     `xml:",omitempty" json:",omitempty"`
	UserID                   string     `xml:"UserId,omitempty" json:"UserId,omitempty"`
	GroupName                string     `xml:",omitempty" json:",omitempty"`
	GroupID                  string     `xml:"GroupId,omitempty" json:"GroupId,omitempty"`
	RoleName                 string     `xml:",omitempty" json:",omitempty"`
	RoleID                   string     `xml:"RoleId,omitempty" json:"RoleId,omitempty"`
	PolicyName               string     `xml:",omitempty" json:",omitempty"`
	PolicyID                 string     `xml:"PolicyId,omitempty" json:"PolicyId,omitempty"`
	DefaultVersionID         string     `xml:"DefaultVersionId,omitempty" json:"DefaultVersionId,omitempty"`
	IsAttachable             bool       `xml:",omitempty" json:",omitempty"`
	Description              string     `xml:",omitempty" json:",omitempty"`
	AssumeRolePolicyDocument Document   `xml:",omitempty" json:",omitempty"`
	MaxSessionDuration       int        `xml:",omitempty" json:",omitempty"`
	CreateDate               *time.Time `xml:",omitempty" json:",omitempty"`
	UpdateDate               *time.Time `xml:",omitempty" json:",omitempty"`
	// AttachmentCount is set only by ListPolicies with OnlyAttached.
	AttachmentCount int        `xml:",omitempty" json:",omitempty"`
	Tags            *List[Tag] `json:",omitempty"`
	// Extensions, for users. Groups have PolicyNames too.
	GroupNames  []string `xml:"GroupNames>member,omitempty" json:",omitempty"`
	Status      string   `xml:",omitempty" json:",omitempty"`
	PolicyNames []string `xml:"PolicyNames>member,omitempty" json:",omitempty"` // attached and inline
	Keys        []string `xml:"Keys>member,omitempty" json:",omitempty"`
}

// Tag is a tag of an entity or a session.
type Tag struct {
	Key, Value string
}

// EmptyList is encoded as an empty XML element whose name is the string: EmptyList("Things") gives <Things></Things>.
type EmptyList string

// MarshalXML implements xml.Marshaler.
func (l EmptyList) MarshalXML(e *xml.Encoder, _ xml.StartElement) error {
	return e.EncodeElement("", xml.StartElement{Name: xml.Name{Local: string(l)}})
}

// AccessKey describes a key. It has the secret only when it is created.
type AccessKey struct {
	UserName        string
	AccessKeyID     string `xml:"AccessKeyId" json:"AccessKeyId"`
	SecretAccessKey string `xml:",omitempty" json:",omitempty"`
	Status          string
	CreateDate      time.Time
	Expiration      *time.Time `xml:",omitempty" json:",omitempty"` // an extension
	HasSecret       bool       `xml:",omitempty" json:"-"`          // see SecretDigest
}

// Attachment names a managed policy of a user, group or role.
type Attachment struct{ PolicyName, PolicyArn string }

// PolicyVersion is a version of a managed policy.
type PolicyVersion struct {
	VersionID        string   `xml:"VersionId"`
	Document         Document `xml:",omitempty"`
	IsDefaultVersion bool
	CreateDate       *time.Time
}

// Credentials sign requests. Only those of a session have a token and an expiration.
type Credentials struct {
	AccessKeyID     string `xml:"AccessKeyId"`
	SecretAccessKey string
	SessionToken    string
	Expiration      time.Time
}

// AssumedRole identifies the session of a role.
type AssumedRole struct {
	Arn           string
	AssumedRoleID string `xml:"AssumedRoleId"`
}

// Account is an extension.
type Account struct {
	AccountName, Status     string
	SwiftAccount            string
	Buckets, Objects, Bytes int64
	QuotaBytes              *int64 `xml:",omitempty" json:",omitempty"`
}

// Result holds the result of any action.
type Result struct {
	User, Group, Role, Policy        *Entity
	Users, Groups, Roles, Policies   *List[Entity]
	PolicyUsers, PolicyGroups        *List[Entity]
	PolicyRoles                      *List[Entity]
	Tags                             *List[Tag]
	Empty                            EmptyList `xml:",omitempty"`
	GroupName                        string    `xml:",omitempty"`
	AccessKey                        *AccessKey
	AccessKeyMetadata                *List[AccessKey]
	AttachedPolicies                 *List[Attachment]
	PolicyNames                      *List[string]
	UserName, RoleName, PolicyName   string   `xml:",omitempty"`
	PolicyDocument                   Document `xml:",omitempty"`
	PolicyVersion                    *PolicyVersion
	Versions                         *List[PolicyVersion]
	OpenIDConnectProviderArn         string `xml:",omitempty"`
	OpenIDConnectProviderList        *List[Entity]
	URL                              string `xml:"Url,omitempty"`
	ClientIDList, ThumbprintList     *List[string]
	Credentials                      *Credentials
	AssumedRoleUser                  *AssumedRole
	SubjectFromWebIdentityToken      string `xml:",omitempty"`
	Provider, Audience, Account, Arn string `xml:",omitempty"`
	UserID                           string `xml:"UserId,omitempty"`
	IsTruncated                      *bool
	Marker                           string `xml:",omitempty"`
	// Extensions for accounts.
	AccountDetails *Account
	Accounts       *List[Account]
	// Extensions of GetCallerIdentity: whether the caller owns its account and whether it is a reseller administrator, and
	// which it may perform of ListUsers, ListGroups, ListRoles, ListAccessKeys for itself, and the actions on the cluster.
	// Those have their results in JSON.
	Owner, Reseller    bool     `xml:",omitempty"`
	SwiftAccount, JSON string   `xml:",omitempty"`
	Actions            []string `xml:"Actions>member,omitempty"`
	// KeyVersion, an extension, changes when the caller's key is revoked or replaced.
	KeyVersion string `xml:",omitempty"`
	// The extension GetPermissions returns the actions that are certainly refused, and where the caller has objects, as BUCKET/PREFIX.
	Refused   []string `xml:"Refused>member,omitempty"`
	Locations []string `xml:"Locations>member,omitempty"`
}

// Document is the text of a policy. It is percent-encoded in XML.
type Document string

// Digest returns the SHA-256 of d in hex. A client passes it as the parameter IfDigest, an extension, to change an
// inline policy only if that is still d. Otherwise the request fails with ConcurrentModification. A policy that does
// not exist has the digest of the empty document.
func (d Document) Digest() string { return fmt.Sprintf("%x", sha256.Sum256([]byte(d))) }

// MarshalXML implements xml.Marshaler.
func (d Document) MarshalXML(e *xml.Encoder, start xml.StartElement) error {
	return e.EncodeElement(strings.ReplaceAll(url.QueryEscape(string(d)), "+", "%20"), start)
}

// UnmarshalXML implements xml.Unmarshaler.
func (d *Document) UnmarshalXML(dec *xml.Decoder, start xml.StartElement) (err error) {
	var text string
	if err = dec.DecodeElement(&text, &start); err == nil {
		text, err = url.PathUnescape(text)
	}
	*d = Document(text)
	return err
}

// Error is a refusal of a request.
type Error struct {
	Status  int    `xml:"-"`
	Code    string `xml:"Error>Code"`
	Message string `xml:"Error>Message"`
}

func (e *Error) Error() string { return e.Code + ": " + e.Message }

// HasCode reports whether err is a refusal with a code.
func HasCode(err error, code string) bool {
	e, ok := errors.AsType[*Error](err)
	return ok && e.Code == code
}

// Errorf returns an error with the status that Amazon sends for its code.
func Errorf(code, format string, args ...any) *Error {
	statuses := map[string]int{
		"AccessDenied": http.StatusForbidden, "InvalidClientTokenId": http.StatusForbidden, "MissingAuthenticationToken": http.StatusForbidden,
		"NoSuchEntity": http.StatusNotFound, "EntityAlreadyExists": http.StatusConflict, "DeleteConflict": http.StatusConflict,
		"ConcurrentModification": http.StatusConflict, "LimitExceeded": http.StatusConflict,
		"NotImplemented": http.StatusNotImplemented, "ServiceUnavailable": http.StatusServiceUnavailable,
	}
	return &Error{cmp.Or(statuses[code], http.StatusBadRequest), code, fmt.Sprintf(format, args...)}
}

// ARN is the name of something in IAM or STS, such as arn:aws:iam::acme:user/apps/backup.
type ARN struct {
	Account string
	Kind    string // "user"
	Name    string // with its path: "apps/backup"
}

// ParseARN parses the ARN of something in IAM or STS.
func ParseARN(text string) (a ARN, ok bool) {
	fields := strings.SplitN(text, ":", 6)
	if len(fields) < 6 || fields[0] != "arn" || fields[1] != "aws" || fields[3] != "" {
		return a, false
	}
	a.Account = fields[4]
	a.Kind, a.Name, _ = strings.Cut(fields[5], "/")
	return a, a.Kind != "" && fields[2] == a.service()
}

func (a ARN) service() string {
	if a.Kind == "assumed-role" {
		return "sts"
	}
	return "iam"
}

func (a ARN) String() string {
	return strings.TrimSuffix("arn:aws:"+a.service()+"::"+a.Account+":"+a.Kind+"/"+a.Name, "/")
}

// Base returns the name without its path.
func (a ARN) Base() string { return a.Name[strings.LastIndexByte(a.Name, '/')+1:] }

// ProviderName returns the name of an OIDC provider, which is its URL without the scheme and a final slash.
func ProviderName(issuer string) string {
	return strings.TrimSuffix(strings.TrimPrefix(strings.TrimPrefix(issuer, "https://"), "http://"), "/")
}

// BuiltIn is the beginning of the ARNs of ready-made policies.
const BuiltIn = "arn:aws:iam::aws:policy/"

// PolicyARN returns the ARN of the managed policy that a user means by name. A ready-made policy can be given by
// Amazon's name, a short name or MinIO's name. An ARN is returned unchanged. Any other name gives an ARN with an empty
// account, which stands for the caller's account.
func PolicyARN(name string) string {
	switch name {
	case "read-only", "readonly", "AmazonS3ReadOnlyAccess":
		return BuiltIn + "AmazonS3ReadOnlyAccess"
	case "read-write", "readwrite", "AmazonS3FullAccess":
		return BuiltIn + "AmazonS3FullAccess"
	case "admin", "consoleAdmin", "AdministratorAccess":
		return BuiltIn + "AdministratorAccess"
	case "IAMFullAccess", "IAMReadOnlyAccess":
		return BuiltIn + name
	}
	if strings.HasPrefix(name, "arn:") {
		return name
	}
	return ARN{Kind: "policy", Name: name}.String()
}
