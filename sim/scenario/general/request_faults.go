package general

import (
	"net/http"
	"slices"

	"apus/impl/daemon"
	"apus/sim/message"
	"apus/sim/reference"
)

// messageFaults returns the faults of sub-requests in a mode, without their index.
func messageFaults(mode string) (faults []message.Fault) {
	if mode == calm {
		return nil
	}
	faults = append(filterFaults(), message.Fault{Effect: message.Fail, Extent: message.Rest}, message.Fault{Effect: message.Fail, Lookups: true})
	for _, e := range []message.Effect{message.FailAfter, message.FailAfter, message.Disconnect, message.Kill} {
		faults = append(faults, message.Fault{Effect: e})
	}
	counts := []int{1}
	if mode == beyond {
		counts = append(counts, 2, message.AllButOne, message.All)
		faults = append(faults, message.Fault{Effect: message.Fail, Replicas: replicas})
	}
	for _, n := range counts {
		for _, e := range []message.Effect{message.Fail, message.FailAfter, message.FailLate, message.Lose, message.Truncate} {
			faults = append(faults, message.Fault{Effect: e, Replicas: n})
		}
		faults = append(faults, message.Miss(n, ""))
	}
	return faults
}

// filterFaults returns the faults after which the replicas still agree.
func filterFaults() []message.Fault {
	return []message.Fault{{Effect: message.Fail}, {Effect: message.Fail, Extent: message.Repeats}}
}

// loses reports whether the faults permit that so many replicas miss a write.
func loses(faults []message.Fault, replicas int) bool {
	return slices.Contains(faults, message.Fault{Effect: message.Fail, Replicas: replicas})
}

// missed returns the faults by which one replica misses a write, on one kind of server or on all.
func missed(server daemon.Kind) []message.Fault { return []message.Fault{message.Miss(1, server)} }

// withoutReplica returns the faults by which a request cannot use one server of a kind.
func withoutReplica(server daemon.Kind) []message.Fault {
	return []message.Fault{{Effect: message.Fail, Replicas: 1, Extent: message.Rest, Server: server}}
}

// unlisted is like missed, and also leaves all container updates to the updaters.
func unlisted() []message.Fault {
	return append(missed(daemon.ObjectServer), message.Miss(message.All, daemon.ContainerServer))
}

// disturb gives a step one of the faults in a form that suits it, and beyond the budget sometimes a second one.
func (g *generator) disturb(s *step, faults []message.Fault) {
	downloads := s.Kind == reference.Get
	switch {
	case downloads && g.oneIn(8):
		s.faults = []message.Fault{g.aim(message.Fault{Replicas: 1, Effect: message.Abandon}, s.Kind)}
	case (s.Size > 1 || downloads) && g.oneIn(6):
		s.disconnects = true
		s.Alternate = s.Alternate || s.Swift && s.Kind == reference.Put // no length shows that a chunked body is cut short
	case !s.Kind.Reads() && subRequests(s.Kind, g.state.Versioning != "") > 4 && g.oneIn(6): // the proxy must finish what it has begun
		s.faults = []message.Fault{g.aim(message.Fault{Effect: message.Disconnect, Writes: true, Replicas: pick(g.rng, 0, 1)}, s.Kind)}
	case downloads && loses(faults, 1) && g.oneIn(2):
		g.truncate(s, faults)
	case !s.Kind.Reads() && loses(faults, 2) && g.oneIn(4):
		s.faults = []message.Fault{g.minorityCommit(s.Kind)}
	default:
		n := 1
		if loses(faults, 2) && g.oneIn(3) {
			n = 2
		}
		for range n {
			s.faults = append(s.faults, g.aim(g.suited(pick(g.rng, faults...), s.Op), s.Kind))
		}
	}
}

// minorityCommit returns a fault that spares the reads and reservations of an operation, and keeps its own write from most replicas.
func (g *generator) minorityCommit(k reference.Kind) message.Fault {
	f := message.Fault{Effect: message.Fail, Replicas: pick(g.rng, 2, message.AllButOne), Extent: message.Rest, Method: http.MethodPut}
	switch k {
	case reference.Delete, reference.DeleteMany, reference.DeleteBucket, reference.Abort:
		f.Method = http.MethodDelete
	case reference.Post, reference.PutSetting, reference.PutTags, reference.PutACL, reference.PutRetention, reference.PutHold:
		f.Method = http.MethodPost
	}
	if g.state.Versioning != "" { // the versions come first
		f.Index = g.rng.IntN(2)
	}
	return f
}

// truncate makes a download break off at some storage servers. The proxy may have to resume within one of several ranges.
func (g *generator) truncate(s *step, faults []message.Fault) {
	truncations := slices.DeleteFunc(slices.Clone(faults), func(f message.Fault) bool { return f.Effect != message.Truncate })
	s.faults = []message.Fault{g.aim(pick(g.rng, truncations...), s.Kind)}
	current := s.Version == 0 && s.VersionID == "" && s.User == reference.Owner
	if size := len(g.current(s.Key).Data.Text); size > 10 && current && g.oneIn(2) {
		s.Swift, s.Part, s.Override = true, 0, false
		s.Range, s.SecondRange = &reference.Range{Last: size / 4}, &reference.Range{First: size / 3, Last: size - 2}
	}
}

// suited changes a fault that an operation could not meet, and gives erasure-coded uploads the one that only they can.
func (g *generator) suited(f message.Fault, op reference.Op) message.Fault {
	switch {
	case f.Replicas == 0:
	case g.cfg.Coded && op.Size > 0 && g.oneIn(3):
		f.Effect, f.Extent = pick(g.rng, message.NoCommit, message.FailLate), message.Once
	case op.Kind.Reads():
		if f.Writes = false; f.Effect == message.FailLate {
			f.Effect = message.Fail
		}
	case f.Effect == message.Truncate && op.Source == "" && g.oneIn(2):
		f.Effect = message.Fail
	case f.Extent == message.Rest:
		f.Server = pick(g.rng, "", daemon.ObjectServer, daemon.ContainerServer)
	}
	return f
}

// subRequests estimates how many sub-requests an operation has.
func subRequests(k reference.Kind, versioned bool) int {
	switch {
	case k == reference.Complete || k == reference.Abort || k == reference.DeleteBucket:
		return 20
	case !k.Reads() && versioned, k == reference.CreateUpload, k == reference.UploadPart, k == reference.DeleteMany, k == reference.PutSetting:
		return 10
	}
	return 4
}

// aim returns a fault at a sub-request that an operation is likely to have.
func (g *generator) aim(f message.Fault, k reference.Kind) message.Fault {
	if f.Lookups { // after each that fails, the next filter looks up the account or the container again
		f.Index = g.rng.IntN(3)
		return f
	}
	n := subRequests(k, g.state.Versioning != "")
	if k == reference.DeleteBucket && g.cfg.Strong { // it has a record
		n *= 2
	}
	inBody := f.Effect == message.Truncate || f.Effect == message.Abandon
	if f.Writes = f.Writes || !k.Reads() && g.oneIn(2); f.Writes || inBody {
		n = (n + 2) / 3
	}
	if f.Effect == message.FailLate || f.Effect == message.NoCommit {
		f.Server, n = daemon.ObjectServer, (n+3)/4
	}
	plain := k == reference.Get && g.current(g.focus).Layout == reference.Plain && g.state.Versioning == ""
	if plain && (inBody || f.Replicas >= replicas) {
		f.Server, n = daemon.ObjectServer, 1
	}
	if f.Index = min(g.rng.IntN(n), g.rng.IntN(2*n)); f.Replicas == 0 && f.Effect == message.FailAfter {
		f.Index += g.rng.IntN(n) // the first is the request itself
	}
	return f
}

// mayFail reports whether a step's own faults can leave its outcome open.
func (s step) mayFail() bool {
	return s.disconnects || len(s.faults) > 1 || len(s.faults) == 1 && (s.faults[0].Replicas != 1 || s.faults[0].Effect == message.Disconnect)
}

func (s step) hasFault() bool { return s.disconnects || len(s.faults) > 0 }

func (s *step) removeFaults() { s.faults, s.disconnects, s.retried = nil, false, false }
