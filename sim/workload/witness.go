package workload

import (
	"fmt"
	"math/rand/v2"
	"time"

	"apus/sim/model"
)

// witnessObjects is the number of objects that AddWitness writes.
const witnessObjects = 16

// AddWitness adds a client that writes some objects at the start and from then on only reads them.
// The other clients overwrite their objects so often that a lost one would soon be replaced.
func (s *Script) AddWitness(rng *rand.Rand, cfg Config) {
	var steps []Step
	for i := range witnessObjects {
		steps = append(steps, Step{
			N: i, Kind: model.ObjectPut, Container: s.Setup[i%cfg.Containers].Container, Object: model.Name(fmt.Sprint("witness", i)), Size: 1 + rng.Int64N(2000),
		})
	}
	for range cfg.Steps / 2 {
		put := steps[rng.IntN(witnessObjects)]
		steps = append(steps, Step{
			N: len(steps), Kind: model.ObjectGet, Container: put.Container, Object: put.Object, Think: time.Duration(rng.Float64() * 5 * float64(cfg.Think)),
		})
	}
	s.Clients = append(s.Clients, steps)
}
