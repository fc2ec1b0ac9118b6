package workload

import (
	"fmt"
	"math/rand/v2"
	"net/url"
	"slices"
	"strconv"
	"time"

	"apus/sim/model"
)

// WaveContainer grows, drains and grows again. Its name is also valid for an S3 bucket.
const WaveContainer = "waves"

const (
	permanentNames = 8  // are written first and never deleted
	waveNames      = 20 // come and go
	// waveListings is the number of listings of WaveContainer, each of several pages.
	waveListings = 40
)

// AddWaves adds a client that fills WaveContainer, deletes most of its objects and fills it again,
// one that lists it meanwhile, and in half of the scripts one that deletes a sharded container. Each
// of the three periods lasts for phase, and the first begins after warmup.
func (s *Script) AddWaves(rng *rand.Rand, cfg Config, warmup, phase time.Duration) {
	a := &generator{cfg: cfg, rng: rng}
	all := names(rng, permanentNames+waveNames, 0.25, "", weirdObjects())
	for i, name := range all {
		if name == model.Name(strconv.Itoa(i)) {
			all[i] = model.Name(fmt.Sprintf("%s%c%d", oneOf(a, "", "a/", "e/", "e/f/"), 'a'+rng.IntN(26), i))
		}
	}
	a.objects = map[model.Name][]model.Name{WaveContainer: all}
	create := Step{N: firstSetup + len(s.Setup), Kind: model.ContainerPut, Container: WaveContainer}
	if n := len(cfg.Policies); n > 0 {
		create.Policy = cfg.Policies[n-1] // not the default, which a shard would get by mistake
	}
	s.Setup = append(s.Setup, create)
	var writes, listings []Step
	write := func(kind model.Kind, names []model.Name, within time.Duration) {
		for _, name := range names {
			writes = append(writes, Step{
				N: len(writes), Kind: kind, Container: WaveContainer, Object: name, Size: rng.Int64N(100), Think: within / time.Duration(len(names)),
			})
		}
	}
	write(model.ObjectPut, all[:permanentNames], 0)
	for _, kind := range []model.Kind{model.ObjectPut, model.ObjectDelete, model.ObjectPut} {
		wave := slices.Clone(all[permanentNames:])
		if slices.Sort(wave); a.withProb(0.5) {
			rng.Shuffle(len(wave), func(i, j int) { wave[i], wave[j] = wave[j], wave[i] })
		}
		write(kind, wave, phase)
	}
	writes[permanentNames].Think += warmup
	for n := range waveListings {
		st := a.pagedListing()
		st.N, st.Think = n, time.Duration(rng.Int64N(int64(2*3*phase/waveListings)))
		listings = append(listings, st)
	}
	listings[0].Think += warmup
	if s.Clients = append(s.Clients, writes, listings); a.withProb(0.5) {
		s.Clients = append(s.Clients, a.shortLife(warmup, phase))
	}
}

// shortLife returns the steps of a client that fills a container, empties and deletes it once it
// has been sharded, and creates it again.
func (a *generator) shortLife(warmup, phase time.Duration) (steps []Step) {
	const container, objects = "short-lived", 13
	add := func(kind model.Kind, count int, think time.Duration) {
		for i := range count {
			st := Step{N: len(steps), Kind: kind, Container: container}
			if kind.WritesObject() {
				st.Object, st.Size = model.Name(fmt.Sprint("object", i)), 1
			}
			if i == 0 || !kind.WritesObject() {
				st.Think = think
			}
			steps = append(steps, st)
		}
	}
	add(model.ContainerPut, 1, 0)
	add(model.ObjectPut, objects, 0)
	for i := range objects {
		steps[1+i].Think = warmup / 4 / objects // so that a replica can miss some of them
	}
	add(model.ContainerDelete, 1, warmup+time.Duration(a.rng.Int64N(int64(phase/2)))) // is refused
	add(model.ObjectDelete, objects, 0)
	add(model.ContainerDelete, 3, phase/8)
	add(model.ContainerPut, 1, time.Duration(a.rng.Int64N(int64(phase))))
	add(model.ObjectPut, 3, phase/4)
	add(model.ContainerGet, 3, phase/4)
	for i := range 3 {
		steps[len(steps)-1-i].Query = "format=json"
	}
	return steps
}

// pagedListing returns a step that lists all names of WaveContainer that match some parameters.
func (a *generator) pagedListing() Step {
	st := Step{Kind: model.ContainerGet, Container: WaveContainer, Paged: true, S3: a.withProb(0.3)}
	q := url.Values{"format": {"json"}, "limit": {oneOf(a, "3", "7", "12", "100")}}
	if a.withProb(0.2) {
		q.Set("prefix", head(string(oneOf(a, a.objects[WaveContainer]...)), 1+a.rng.IntN(2)))
	}
	if a.withProb(0.3) {
		q.Set("delimiter", "/")
	}
	if !st.S3 && a.withProb(0.3) {
		q.Set("reverse", "true")
	}
	st.Query = q.Encode()
	return st
}
