package objectlock

import (
	"errors"
	"net/http"
	"strings"

	"apus/impl/swift"
)

// Internal headers between the proxy app and its filters and daemons. The gatekeeper removes them from
// clients' requests and responses.
const (
	bypassHeader   = "X-Backend-Object-Lock-Bypass-Governance"
	prepareHeader  = "X-Backend-Object-Lock-Prepare"
	archivedHeader = "X-Backend-Object-Lock-Archived-As"
	partsHeader    = "X-Backend-Object-Lock-Part-Write"
	rollBackHeader = "X-Backend-Object-Lock-Roll-Back"
	refusedHeader  = "X-Backend-Object-Lock-Refused"
)

// BypassGovernance exempts a DELETE or POST from retention in governance mode. The caller has checked that
// the client is entitled to that.
func BypassGovernance(h http.Header) { h.Set(bypassHeader, "true") }

// BypassesGovernance reports whether BypassGovernance was called.
func BypassesGovernance(h http.Header) bool { return h.Get(bypassHeader) != "" }

// Prepare turns a version's DELETE into its first step: the proxy authorizes it, checks the lock and sets the
// deletion mark, but writes no tombstone. After a 204 no lock can refuse the real DELETE; after any other
// status nothing has changed.
func Prepare(h http.Header) { h.Set(prepareHeader, "true") }

// Prepares reports whether Prepare was called.
func Prepares(h http.Header) bool { return h.Get(prepareHeader) != "" }

// RollBack exempts a DELETE from the lock with which the version was written, but not from one that a client has
// placed since. It is for a version that the same client request has written and then failed to commit.
func RollBack(h http.Header) { h.Set(rollBackHeader, "true") }

// RollsBack reports whether RollBack was called.
func RollsBack(h http.Header) bool { return h.Get(rollBackHeader) != "" }

// SetArchivedAs records that the object which a PUT or DELETE replaces has been copied to
// another name. The proxy replaces a locked object once it has verified that the copy has the
// lock.
func SetArchivedAs(h http.Header, copied swift.Path) {
	h.Set(archivedHeader, swift.QuotePath(copied.Container+"/"+copied.Object))
}

// ArchivedAs returns the path that SetArchivedAs was given, which is in the request's account.
func ArchivedAs(h http.Header, account string) (swift.Path, bool) {
	container, object, ok := strings.Cut(swift.Unquote(h.Get(archivedHeader)), "/")
	return swift.Path{Account: account, Container: container, Object: object}, ok
}

// AllowPartWrite lets a request change an object in the parts containers of a bucket with object lock. It is
// for the code that knows which parts belong to a version.
func AllowPartWrite(h http.Header) { h.Set(partsHeader, "true") }

// PartWriteAllowed reports whether AllowPartWrite was called.
func PartWriteAllowed(h http.Header) bool { return h.Get(partsHeader) != "" }

// Status returns the HTTP status for an error of this package.
func Status(err error) int {
	if errors.Is(err, ErrDeleting) {
		return http.StatusConflict
	}
	return http.StatusForbidden
}

// SetRefusal records in a response's header which error of this package it reports.
func SetRefusal(h http.Header, err error) { h.Set(refusedHeader, err.Error()) }

// Refusal returns the error that SetRefusal recorded, or nil.
func Refusal(h http.Header) error {
	for _, err := range [...]error{ErrLocked, ErrDeleting, ErrExpiring} {
		if h.Get(refusedHeader) == err.Error() {
			return err
		}
	}
	return nil
}
