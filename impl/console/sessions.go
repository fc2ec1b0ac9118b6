package console

import (
	"crypto/rand"
	"crypto/sha256"
	"maps"
	"net/netip"
	"sync"
	"time"

	"apus/impl/host"
	"apus/impl/s3/iamapi"
)

const (
	maxSessions        = 10_000
	maxSessionsPerUser = 32
)

// session is a user who has logged in. Only the proxy's memory has it, so it ends with the process.
type session struct {
	keys                iamapi.Credentials
	keyVersion, account string
	user                string // its ARN, and its subject at an OIDC provider
	// name is shown instead of the user's, if it is not empty.
	name string
	age  host.Stopwatch

	mu     sync.Mutex
	notice notice
}

// notice is shown once, on the next page.
type notice struct {
	Text string
	Key  *iamapi.AccessKey
	Link string
}

func (s *session) tell(n notice) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.notice = n
}

func (s *session) takeNotice() (n notice) {
	s.mu.Lock()
	defer s.mu.Unlock()
	n, s.notice = s.notice, n
	return n
}

type sessionID = [sha256.Size]byte // of the cookie, so that the time of a lookup reveals nothing

type sessions struct {
	life time.Duration
	mu   sync.Mutex
	all  map[sessionID]*session
}

// add stores a session and returns its cookie. A user with too many loses its oldest. If there is no room, the account with the most does.
func (ss *sessions) add(s *session) (cookie string) {
	ss.mu.Lock()
	defer ss.mu.Unlock()
	if ss.all == nil {
		ss.all = map[sessionID]*session{}
	}
	maps.DeleteFunc(ss.all, func(_ sessionID, old *session) bool { return old.age.Elapsed() > ss.life })
	counts, largest := map[string]int{}, ""
	for _, old := range ss.all {
		if counts[old.account]++; counts[old.account] > counts[largest] {
			largest = old.account
		}
	}
	ss.trim(maxSessionsPerUser, func(old *session) bool { return old.user == s.user })
	if len(ss.all) >= maxSessions {
		ss.trim(1, func(old *session) bool { return old.account == largest })
	}
	cookie, s.age = rand.Text(), host.StartStopwatch()
	ss.all[sha256.Sum256([]byte(cookie))] = s
	return cookie
}

// trim ends the oldest of the selected sessions, if there are at least limit.
func (ss *sessions) trim(limit int, selected func(*session) bool) {
	var oldest sessionID
	n := 0
	for id, s := range ss.all {
		if selected(s) {
			if n++; n == 1 || s.age.Elapsed() > ss.all[oldest].age.Elapsed() {
				oldest = id
			}
		}
	}
	if n >= limit {
		delete(ss.all, oldest)
	}
}

// get returns nil for a session that has ended.
func (ss *sessions) get(cookie string) *session {
	ss.mu.Lock()
	defer ss.mu.Unlock()
	if s := ss.all[sha256.Sum256([]byte(cookie))]; s != nil && s.age.Elapsed() <= ss.life {
		return s
	}
	return nil
}

func (ss *sessions) end(cookie string) {
	ss.mu.Lock()
	defer ss.mu.Unlock()
	delete(ss.all, sha256.Sum256([]byte(cookie)))
}

// The limits of failed logins within attemptPeriod. None applies to a key alone, or anyone could lock its user out.
const (
	attemptPeriod    = time.Minute
	attemptsPerKey   = 5 // from one address
	attemptsPerPeer  = 30
	maxAttemptCounts = 50_000
)

type attemptKey struct {
	peer netip.Prefix
	key  [sha256.Size]byte // zero for the count of all keys
}

// attempts counts the logins that have failed or are in progress.
type attempts struct {
	mu     sync.Mutex
	period host.Stopwatch
	counts map[attemptKey]int
}

// begin counts an attempt, unless there have been too many.
func (a *attempts) begin(remoteAddr, accessKey string) (takeBack func(), ok bool) {
	addr, _ := netip.ParseAddrPort(remoteAddr) // all invalid ones count together
	ip := addr.Addr().Unmap()
	peer, _ := ip.Prefix(min(ip.BitLen(), 64)) // an IPv6 client has a whole network
	all, one := attemptKey{peer: peer}, attemptKey{peer, sha256.Sum256([]byte(accessKey))}
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.counts == nil || a.period.Elapsed() > attemptPeriod {
		a.counts, a.period = map[attemptKey]int{}, host.StartStopwatch()
	}
	counts := a.counts
	if counts[all] >= attemptsPerPeer || counts[one] >= attemptsPerKey || len(counts) >= maxAttemptCounts {
		return nil, false
	}
	counts[all]++
	counts[one]++
	return func() {
		a.mu.Lock()
		defer a.mu.Unlock()
		counts[all]--
		counts[one]--
	}, true
}
