package tools

import (
	"math"
	"regexp"
	"strconv"
	"strings"
)

var sizePattern = regexp.MustCompile(`^(\d+(?:\.\d+)?) ?(?:([KMGTP])(I?B|I)?|B)?$`)

// ParseBytes parses a size below 8 EiB. As in GNU's tools, GB is decimal, and G and GiB are binary.
func ParseBytes(text string) (size int64, ok bool) {
	m := sizePattern.FindStringSubmatch(strings.ToUpper(text))
	if m == nil {
		return 0, false
	}
	n, _ := strconv.ParseFloat(m[1], 64) // infinite if out of range
	if m[2] != "" {
		n *= math.Pow(map[bool]float64{true: 1000, false: 1024}[m[3] == "B"], float64(strings.Index("KMGTP", m[2])+1))
	}
	return int64(math.Round(n)), n < math.MaxInt64
}
