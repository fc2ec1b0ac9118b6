package e2e

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"regexp"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// twoSites is two stores that replicate a bucket to each other.
type twoSites struct {
	t     *testing.T
	sites [2]*aio
	// link holds up the requests between the sites while it is locked.
	link sync.RWMutex
	// versions has the path and the query of each version.
	versions [30]string
}

func startTwoSites(t *testing.T) *twoSites {
	s := &twoSites{t: t}
	for i := range s.sites {
		s.sites[i] = startAIO(t, filepath.Join(t.TempDir(), "aio"))
		s.sites[i].mustS3(t, "PUT", "/bucket", "X-Amz-Bucket-Object-Lock-Enabled: true", "")
	}
	for i, to := range s.sites {
		relay := to.relay(t)
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			s.link.RLock()
			defer s.link.RUnlock()
			relay.ServeHTTP(w, r)
		}))
		t.Cleanup(server.Close)
		s.sites[1-i].replicate(t, "bucket", to, server.Listener.Addr())
	}
	for i := range s.versions {
		status, h, text := s.sites[i%2].s3Request(t, "PUT", fmt.Sprint("/bucket/", i), "", "data")
		require.Equal(t, http.StatusOK, status, text)
		s.versions[i] = fmt.Sprint("/bucket/", i, "?versionId=", h.Get("X-Amz-Version-Id"))
	}
	for i, version := range s.versions {
		s.sites[1-i%2].awaitObject(t, version)
	}
	return s
}

func (s *twoSites) setTag(site int, version, value string) {
	tags := "<Tagging><TagSet><Tag><Key>k</Key><Value>" + value + "</Value></Tag></TagSet></Tagging>"
	s.sites[site].mustS3(s.t, "PUT", version+"&tagging", "", tags)
}

func (s *twoSites) setHold(site int, version, status string) {
	s.sites[site].mustS3(s.t, "PUT", version+"&legal-hold", "", "<LegalHold><Status>"+status+"</Status></LegalHold>")
}

var tagValue = regexp.MustCompile(`<Value>(.*?)</Value>`)

// states returns the tag and the legal hold of each version at a site.
func (s *twoSites) states(site int) (all []string) {
	for _, version := range s.versions {
		_, h, _ := s.sites[site].s3Request(s.t, "HEAD", version, "", "")
		state := h.Get("X-Amz-Object-Lock-Legal-Hold")
		for _, tag := range tagValue.FindAllStringSubmatch(s.sites[site].mustS3(s.t, "GET", version+"&tagging", "", ""), -1) {
			state += " " + tag[1]
		}
		all = append(all, state)
	}
	return all
}

// settle waits until neither site has anything to send, and returns the states, which must be equal at both.
func (s *twoSites) settle() []string {
	begun := time.Now()
	require.EventuallyWithT(s.t, func(c *assert.CollectT) {
		for _, a := range s.sites {
			assert.Regexp(c, `"Backlog": ?0\b`, a.command(s.t, "target", "list", "--json"))
		}
	}, deliveryTimeout, 200*time.Millisecond)
	s.t.Logf("both backlogs are empty after %v", time.Since(begun))
	states := s.states(0)
	require.Equal(s.t, states, s.states(1))
	return states
}

func TestTwoSitesEndEqual(t *testing.T) {
	if testing.Short() {
		t.Skip("waits for several rounds of replication; run by make e2e")
	}
	s := startTwoSites(t)

	func() { // neither site hears of the other's changes
		s.link.Lock()
		defer s.link.Unlock()
		for i, version := range s.versions {
			first := i / 2 % 2 // the site of the original for half of the versions
			s.setTag(first, version, "earlier")
			s.setTag(1-first, version, "later")
			s.setHold(first, version, "ON")
			s.setHold(1-first, version, "OFF")
		}
	}()
	for i, state := range s.settle() {
		assert.Equal(t, "ON later", state, s.versions[i])
	}

	for i, version := range s.versions { // the changes race with their replication
		for site := range s.sites {
			s.setTag(site, version, fmt.Sprint("site", site))
			s.setHold(site, version, []string{"ON", "OFF"}[(i>>site)%2])
		}
	}
	s.settle()
}
