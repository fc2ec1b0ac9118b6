package main

import (
	"fmt"
	"strconv"
	"strings"

	"apus/sim/scenario"
)

// maxShards is the maximum number of shards of a campaign.
const maxShards = 4096

// shard is one of the disjoint parts into which --shard divides the seeds of a campaign.
type shard struct {
	index, count uint64 // 1 <= index <= count
}

// Set parses K/N.
func (s *shard) Set(text string) error {
	k, n, _ := strings.Cut(text, "/")
	index, indexErr := strconv.ParseUint(k, 10, 64)
	count, countErr := strconv.ParseUint(n, 10, 64)
	switch {
	case indexErr != nil || countErr != nil:
		return fmt.Errorf("shard %q: want K/N, for example 2/8 for the second of eight shards", text)
	case count < 1 || count > maxShards:
		return fmt.Errorf("shard %s: the number of shards must be from 1 to %d", text, maxShards)
	case index < 1 || index > count:
		return fmt.Errorf("shard %s: shards are numbered from 1; use 1/%d to %d/%d", text, count, count, count)
	}
	*s = shard{index, count}
	return nil
}

func (s shard) String() string { return fmt.Sprintf("%d/%d", s.index, s.count) }

func (s shard) Type() string { return "K/N" }

func (s shard) MarshalText() ([]byte, error) { return []byte(s.String()), nil }

func (s *shard) UnmarshalText(text []byte) error { return s.Set(string(text)) }

// owns reports whether a seed belongs to the shard. The answer does not depend on --first, so a
// resumed shard keeps its seeds.
//
// Scenario targeted selects a scenario by the seed's position in a round of 64. Each round is spread
// evenly over the shards, and the assignment rotates by one shard per round, so that in a block
// of N rounds every shard gets every position once. It rotates once more per block, because
// mix and some others also select by the seed modulo a small number.
func (s shard) owns(seed uint64) bool {
	round, position := seed/scenario.Round, seed%scenario.Round
	spread := position * max(s.count, scenario.Round) / scenario.Round
	return (spread+round+round/s.count)%s.count == s.index-1
}

// seedsBelow returns the number of the shard's seeds that are less than end.
func (s shard) seedsBelow(end uint64) uint64 {
	block := s.count * scenario.Round
	n := end / block * scenario.Round
	for seed := end - end%block; seed < end; seed++ {
		if s.owns(seed) {
			n++
		}
	}
	return n
}

// next returns the shard's lowest seed that is at least first and not in done.
func (s shard) next(first uint64, done seedSet) uint64 {
	seed := first
	for !s.owns(seed) || done.has(seed) {
		seed++
	}
	return seed
}

// resumeFlags returns the flags that continue the shard at seed next. end is the seed after the
// campaign's last one, or 0 if there is no last one.
func (s shard) resumeFlags(next, end uint64) string {
	flags := fmt.Sprintf("--first %d", next)
	if end != 0 {
		flags += fmt.Sprintf(" --seeds %d", end-next)
	}
	if s.count > 1 {
		flags += " --shard " + s.String()
	}
	return flags + " and a new --out"
}

// seedSet is a sparse bitmap of seeds.
type seedSet map[uint64]uint64

func (s seedSet) add(seed uint64) { s[seed/64] |= 1 << (seed % 64) }

func (s seedSet) has(seed uint64) bool { return s[seed/64]&(1<<(seed%64)) != 0 }
