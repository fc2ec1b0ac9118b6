package tools

import "fmt"

// FormatBytes returns a size with a binary unit.
func FormatBytes(n uint64) string {
	value, unit := float64(n)/1024, 0
	for ; value >= 1024; unit++ {
		value /= 1024
	}
	return fmt.Sprintf("%.1f %ciB", value, "KMGTPE"[unit])
}
