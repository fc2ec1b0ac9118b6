package replication

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"apus/sim/driver"
	ref "apus/sim/reference"
)

// TwoWay is a bucket with Object Lock that two sites replicate to each other, and the changes of their clients. Each key has one
// version. Its methods must not overlap, and those that return an error can be repeated.
type TwoWay struct {
	sites [2]*driver.Bucket
	// agreed holds, by key, the attributes that both sites had before the last round of changes.
	agreed   map[string]driver.Attributes
	uploaded int // keys
	steps    int

	mu      sync.Mutex // guards changes while clients run
	changes []change
	// round is the index in changes of the first that no check has seen yet.
	round int
}

// change is a client's request at one site.
type change struct {
	*ref.Record
	site int
	// isUnheard reports that the other site has heard nothing of this one's during the round.
	isUnheard bool
}

var twoWayKeys = []string{"a", "b", "c", "d", "e"}

// NewTwoWay returns a pair of buckets that do not exist yet. The second is that of the Site.
func NewTwoWay(first, second *driver.Bucket) *TwoWay {
	return &TwoWay{sites: [2]*driver.Bucket{first, second}, agreed: map[string]driver.Attributes{}}
}

// Prepare creates the buckets and their rules. The first site has the second as a target, and the second gets one of the same name.
func (t *TwoWay) Prepare(ctx context.Context, second *Site, target string) error {
	if err := second.Endpoint.AddSite(ctx, target, second.returnAddr); err != nil {
		return err
	}
	for _, b := range t.sites {
		result := b.Do(ctx, ref.Op{Kind: ref.CreateBucket, To: ref.Settings{Lock: true}}, driver.Delivery{})[0].Result
		if !result.OK() && result.Status != http.StatusConflict {
			return fmt.Errorf("CreateBucket gets %v", result)
		}
	}
	for _, b := range t.sites {
		if result := b.PutReplication(ctx, Rule{Modifications: true}.Document(target, b.Name), driver.Delivery{}); !result.OK() {
			return fmt.Errorf("PutBucketReplication gets %v", result)
		}
	}
	return nil
}

// Upload stores each key at one of the sites, some with a legal hold.
func (t *TwoWay) Upload(ctx context.Context, rng *rand.Rand) error {
	for ; t.uploaded < len(twoWayKeys); t.uploaded++ {
		t.steps++
		op := ref.Op{Step: t.steps, Kind: ref.Put, Key: twoWayKeys[t.uploaded], Size: 10, Hold: rng.IntN(2) == 0}
		if result := t.sites[rng.IntN(2)].Do(ctx, op, driver.Delivery{})[0].Result; !result.OK() {
			return fmt.Errorf("%v gets %v", op, result)
		}
		t.agreed[op.Key] = driver.Attributes{Hold: op.Hold}
	}
	return nil
}

// Change lets a client at each site change some attributes. isPartitioned reports that neither site hears of the other meanwhile.
func (t *TwoWay) Change(ctx context.Context, rng *rand.Rand, isPartitioned bool) {
	var clients sync.WaitGroup
	var scripts [2][]ref.Op
	for range 8 + rng.IntN(8) {
		key := twoWayKeys[rng.IntN(len(twoWayKeys))]
		kind := []ref.Kind{ref.PutTags, ref.PutTags, ref.PutRetention, ref.PutHold, ref.PutHold, ref.PutHold}[rng.IntN(6)]
		for site := range scripts {
			if rng.IntN(6) > 0 { // mostly both sites change the same attribute
				scripts[site] = append(scripts[site], t.draw(rng, key, kind))
			}
		}
	}
	for site, b := range t.sites {
		pause, proxy := time.Duration(1+rng.IntN(300))*time.Millisecond, rng.IntN(2)
		clients.Go(func() {
			for _, op := range scripts[site] {
				rec := b.Do(ctx, op, driver.Delivery{Proxy: proxy})[0]
				t.mu.Lock()
				t.changes = append(t.changes, change{rec, site, isPartitioned})
				t.mu.Unlock()
				time.Sleep(pause)
			}
		})
	}
	clients.Wait()
}

func (t *TwoWay) draw(rng *rand.Rand, key string, kind ref.Kind) ref.Op {
	t.steps++
	op := ref.Op{Step: t.steps, Key: key, Kind: kind}
	switch kind {
	case ref.PutTags:
		op.Tagged = rng.IntN(4) > 0
	case ref.PutRetention:
		op.Mode, op.RetainFor = ref.Governance, time.Duration(10+t.steps+rng.IntN(20))*24*time.Hour
		if rng.IntN(3) == 0 { // a site refuses it if the version has a retention in the other mode
			op.Mode = ref.Compliance
		}
	default:
		op.Hold = rng.IntN(2) == 0
	}
	return op
}

// History describes the changes so far.
func (t *TwoWay) History() string {
	var lines []string
	for i, c := range t.changes {
		if i == t.round {
			lines = append(lines, fmt.Sprintf("the sites agree on %+v", t.agreed))
		}
		lines = append(lines, fmt.Sprintf("%s, site %d: %v", c.Start.Format(time.StampMilli), c.site+1, c.Record))
	}
	return strings.Join(lines, "\n")
}

// Check returns an error unless both sites have sent their changes, are equal, and have kept what the last round has written.
func (t *TwoWay) Check(ctx context.Context) error {
	for i, b := range t.sites {
		if progress, result := b.Progress(ctx, 0); !result.OK() || progress.Pending > 0 {
			return violation("differs", "the progress of site %d is %+v (%v)", i+1, progress, result)
		}
	}
	now := map[string]driver.Attributes{}
	for _, key := range twoWayKeys {
		var sides [2]driver.Attributes
		for i, b := range t.sites {
			var err error
			if sides[i], err = b.Attributes(ctx, key, 0); err != nil {
				return fmt.Errorf("at site %d, %w", i+1, err)
			}
		}
		if sides[0] != sides[1] {
			return violation("diverged", "%q has %+v at the first site, and %+v at the second", key, sides[0], sides[1])
		}
		if why := t.unexplained(key, sides[0]); why != "" {
			return violation("lost", "%q has %+v at both sites, but %s", key, sides[0], why)
		}
		now[key] = sides[0]
	}
	t.agreed, t.round = now, len(t.changes)
	return nil
}

// unexplained returns why the last round cannot have left a key with some attributes, or "".
func (t *TwoWay) unexplained(key string, have driver.Attributes) string {
	if slices.ContainsFunc(t.changes, func(c change) bool { return c.Key == key && c.Result.Indefinite() }) { // it may take effect at any time
		return ""
	}
	acknowledged := func(kind ref.Kind) []change {
		return slices.DeleteFunc(slices.Clone(t.changes[t.round:]), func(c change) bool { return c.Key != key || c.Kind != kind || !c.Result.OK() })
	}
	before := t.agreed[key]
	if tags := possibleTags(before.Tags, acknowledged(ref.PutTags)); !slices.Contains(tags, have.Tags) {
		return fmt.Sprintf("the last tags are %q", tags)
	}
	if holds := possibleHolds(before.Hold, acknowledged(ref.PutHold)); !slices.Contains(holds, have.Hold) {
		return fmt.Sprintf("its legal hold must be %t", holds[0])
	}
	if mode, until := strictest(before, acknowledged(ref.PutRetention)); have.Mode != mode || !have.Until.Equal(until) {
		return fmt.Sprintf("its strictest retention is %s until %v", mode, until)
	}
	return ""
}

// lastOfEachSite returns the last change of each site that has made any.
func lastOfEachSite(changes []change) (last []change) {
	for _, c := range slices.Backward(changes) {
		if !slices.ContainsFunc(last, func(o change) bool { return o.site == c.site }) {
			last = append(last, c)
		}
	}
	return last
}

func possibleTags(before string, changes []change) (tags []string) {
	if len(changes) == 0 {
		return []string{before}
	}
	for _, c := range lastOfEachSite(changes) {
		if c.Tagged {
			tags = append(tags, strconv.Itoa(c.Step))
		} else {
			tags = append(tags, "")
		}
	}
	return tags
}

// possibleHolds returns the states that a legal hold can have. One that a site has placed last stays, unless the other has released it after hearing of it.
func possibleHolds(before bool, changes []change) []bool {
	if len(changes) == 0 {
		return []bool{before}
	}
	possible := []bool{false}
	for _, placed := range lastOfEachSite(changes) {
		if !placed.Hold {
			continue
		}
		mayBeReleased := slices.ContainsFunc(changes, func(c change) bool { return !c.Hold && c.site != placed.site && c.End.After(placed.Start) })
		if placed.isUnheard || !mayBeReleased {
			return []bool{true}
		}
		possible = []bool{false, true}
	}
	return possible
}

// strictest returns the longest retention in the stricter mode.
func strictest(before driver.Attributes, changes []change) (mode string, until time.Time) {
	mode, until = before.Mode, before.Until
	for _, c := range changes {
		isStricter := mode == "" || mode == ref.Governance && c.Mode == ref.Compliance
		if end := c.RetainUntil(c.Start); isStricter || c.Mode == mode && end.After(until) {
			mode, until = c.Mode, end
		}
	}
	return mode, until
}
