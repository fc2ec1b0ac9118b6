// Package bytesize formats sizes for apus's own commands and its console. Output that imitates
// Swift's tools or MinIO's mc has the format of those programs instead.
package bytesize

import "fmt"

// Number is the type of a size in bytes.
type Number interface{ int64 | uint64 | float64 }

// Format returns a size with a binary unit, such as "512 B" or "1.5 GiB".
func Format[N Number](size N) string {
	if size < 1024 {
		return fmt.Sprintf("%.0f B", float64(size))
	}
	return FormatFromKiB(size)
}

// FormatFromKiB is like Format, but its smallest unit is KiB: 512 bytes are "0.5 KiB".
func FormatFromKiB[N Number](size N) string {
	value, prefixes := float64(size)/1024, "KMGTPE"
	for value >= 1024 && len(prefixes) > 1 {
		value, prefixes = value/1024, prefixes[1:]
	}
	return fmt.Sprintf("%.1f %ciB", value, prefixes[0])
}
