package iam

import (
	"encoding/base64"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"apus/impl/cluster"
	"apus/sim/scenario/managed"
)

// The places that must not have a secret.
const (
	onDisk   = "a disk"
	inLog    = "a log"
	inConfig = "the configuration"
)

const (
	// suffixSize is the length of the shortest secret. The search is for that many bytes from the end of each.
	suffixSize = 18
	// searchDelay is the longest time for which a client waits for a response, and so for a secret that a proxy has generated.
	searchDelay = 3 * time.Minute
)

// secrets searches what a cluster writes. It holds only the writes of the last searchDelay.
type secrets struct {
	now func() time.Duration

	mu      sync.Mutex
	known   map[[suffixSize]byte]secret
	first   [1 << 16]bool // by the first two bytes of the keys of known, which spares most lookups
	waiting []write
	places  map[string]*place
}

type secret struct {
	text       string
	configured bool
}

type write struct {
	at          time.Duration
	place, file string
	data        []byte
}

// place is the state of the search in one place.
type place struct {
	tail          []byte // of the earlier writes, in which a secret can begin
	found, detail string // the first secret, and where it is
}

func newSecrets(now func() time.Duration) *secrets {
	return &secrets{now: now, known: map[[suffixSize]byte]secret{}, places: map[string]*place{}}
}

// Written is the value for disk.Config.
func (w *Workload) Written(file string, data []byte) {
	if strings.HasPrefix(file, cluster.DefaultDir+"/") || strings.HasPrefix(file, managed.ExportPrefix) {
		w.secrets.observe(inConfig, file, data)
	} else {
		w.secrets.observe(onDisk, file, data)
	}
}

// Logged is the value for LoggedText in cluster.Config.
func (w *Workload) Logged(line []byte) { w.secrets.observe(inLog, "", line) }

func (w *Workload) checkSecrets() {
	places := w.secrets.finish()
	for _, name := range slices.Sorted(maps.Keys(places)) {
		w.world.Mark("iam: searched " + name)
		w.report.Checks++
		if p := places[name]; p.found != "" {
			w.violate("secret", w.world.Now(), p.detail, "the secret %.40q was written to %s", p.found, name)
		}
	}
}

var secretsOption = regexp.MustCompile(`(?m)^secrets = (\S+)$`)

func (s *secrets) addFilterSecret(proxyConfig string) error {
	option := secretsOption.FindStringSubmatch(proxyConfig)
	if option == nil {
		return errors.New("proxy-server.conf has no secret for the iam filter")
	}
	raw, err := base64.StdEncoding.DecodeString(option[1])
	if err != nil {
		return err
	}
	s.add(secret{text: option[1], configured: true})
	s.add(secret{text: string(raw)})
	return nil
}

func (s *secrets) add(x secret) {
	s.mu.Lock()
	defer s.mu.Unlock()
	suffix := [suffixSize]byte([]byte(x.text[len(x.text)-suffixSize:]))
	s.known[suffix], s.first[pair(suffix[:])] = x, true
}

func pair(b []byte) int { return int(b[0])<<8 | int(b[1]) }

func (s *secrets) observe(place, file string, data []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := s.now()
	s.waiting = append(s.waiting, write{now, place, file, slices.Clone(data)})
	for len(s.known) > 0 && now-s.waiting[0].at > searchDelay {
		s.searchOldestLocked()
	}
}

func (s *secrets) finish() map[string]*place {
	s.mu.Lock()
	defer s.mu.Unlock()
	for len(s.waiting) > 0 {
		s.searchOldestLocked()
	}
	return s.places
}

func (s *secrets) searchOldestLocked() {
	oldest := s.waiting[0]
	s.waiting[0], s.waiting = write{}, s.waiting[1:]
	if s.places[oldest.place] == nil {
		s.places[oldest.place] = &place{}
	}
	p := s.places[oldest.place]
	data := append(p.tail, oldest.data...)
	for i := 0; i+suffixSize <= len(data) && p.found == ""; i++ {
		if !s.first[pair(data[i:])] {
			continue
		}
		if x, ok := s.known[[suffixSize]byte(data[i:])]; ok && (!x.configured || oldest.place != inConfig) {
			p.found, p.detail = x.text, fmt.Sprintf("%s %q", oldest.file, data[max(0, i-len(x.text)-200):i+suffixSize])
		}
	}
	p.tail = append(data[:0], data[max(0, len(data)-suffixSize+1):]...)
}
