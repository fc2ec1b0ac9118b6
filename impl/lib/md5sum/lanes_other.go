//go:build !amd64 || apusexact

package md5sum

// available is false, so New uses crypto/md5 and the functions below are never called. Either
// there is no vector code for this architecture, or this is the deterministic simulator, whose
// runs must not depend on the processor.
const available = false

func blocks2(*group, *byte, *byte, int) { panic("md5sum: no vector code") }

func blocks8(*group, *[8]*byte, int) { panic("md5sum: no vector code") }

func blocks16(*[2]group, *[16]*byte, int) { panic("md5sum: no vector code") }
