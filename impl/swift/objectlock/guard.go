package objectlock

import (
	"cmp"
	"net/http"
	"time"

	"apus/impl/swift"
)

// Unless its cached settings show object lock, a proxy does not check the lock of a null version, and does not keep
// a lock from being placed between its check of another version and its write. For as long as such a cache may be older
// than a new lock, the object has a guard, and object servers refuse writes that no proxy has checked.
const (
	// GuardHeader is the timestamp at which the guard ends. It also tells two locks apart.
	GuardHeader   = MetadataPrefix + "Guarded-Until"
	checkedHeader = "X-Backend-Object-Lock-Checked"
)

// UpdateGuard sets the guard in next if it changes the lock of old, or removes it if nothing is protected.
// A request that repeats the lock with which the version was written also sets it, or the PUT could still roll
// the version back.
func UpdateGuard(request, old, next http.Header, now time.Time, lifetime time.Duration) {
	repeats := Of(request).Protects(false, now) && next.Get(GuardHeader) == ""
	switch lock := Of(next); {
	case !lock.Protects(false, now):
		next.Del(GuardHeader)
	case lock != Of(old) || repeats:
		next.Set(GuardHeader, swift.TimestampOf(now.Add(lifetime)).Internal())
	}
}

// SetChecked signals to object servers that a PUT or DELETE cannot destroy a locked version.
func SetChecked(h http.Header) { h.Set(checkedHeader, "true") }

// SetCheckedAgainst signals that a proxy has checked a PUT or DELETE after it has read these values of GuardHeader.
// A newer lock still refuses it: another write may have replaced the deletion mark.
func SetCheckedAgainst(h http.Header, guards []string) {
	var latest swift.Timestamp
	for _, guard := range guards {
		if until, err := swift.ParseTimestamp(guard); err == nil && until.After(latest) {
			latest = until
		}
	}
	h.Set(checkedHeader, latest.Internal())
}

// IsChecked reports whether SetChecked or SetCheckedAgainst has marked a request.
func IsChecked(h http.Header) bool { return h[checkedHeader] != nil }

// Guards reports whether an object with this value of GuardHeader refuses a write.
func Guards(guard string, request http.Header, now time.Time) bool {
	until, err := swift.ParseTimestamp(guard)
	if err != nil || now.After(until.Time()) {
		return false
	}
	checked, err := swift.ParseTimestamp(cmp.Or(request.Get(checkedHeader), "0"))
	return err == nil && checked.Before(until) // the value of SetChecked is not a timestamp, and passes every guard
}
