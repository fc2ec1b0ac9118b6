package repair

import (
	"errors"
	"io/fs"
	"net"
	"path"
	"slices"
	"strconv"

	"apus/impl/client/backend"
	"apus/impl/host"
	"apus/impl/object/ssync"
	"apus/impl/ring"
	"apus/impl/storage/diskfile"
	"apus/impl/storage/health"
	"apus/impl/swift"
)

// NoteFailure records for the health report why the partition could not be synced with a device. An
// error of the local file system is recorded against the job's own device instead.
func (j *Job) NoteFailure(d *ring.Device, err error) {
	var pathErr *fs.PathError
	var f health.Failure
	if errors.As(err, &pathErr) || d == j.Self || errors.Is(err, ssync.ErrUnread) {
		f = health.Failure{Device: j.Self.ID, Cause: localCause(err), Path: j.pathOf(err)}
	} else {
		f = health.Failure{Device: d.ID, Cause: remoteCause(err)}
	}
	if f.Detail = err.Error(); pathErr != nil {
		f.Detail = pathErr.Err.Error()
	}
	if !slices.ContainsFunc(j.failures, func(g health.Failure) bool { return g.Device == f.Device }) {
		j.failures = append(j.failures, f)
	}
}

// peerFailed reports whether a failure was recorded against another device.
func (j *Job) peerFailed() bool {
	return slices.ContainsFunc(j.failures, func(f health.Failure) bool { return f.Device != j.Self.ID })
}

// pathOf returns the file or directory that a local error is about, or else the job's partition.
func (j *Job) pathOf(err error) string {
	var stray *diskfile.StrayError
	var pathErr *fs.PathError
	switch {
	case errors.As(err, &stray):
		return stray.Path
	case errors.As(err, &pathErr):
		return pathErr.Path
	}
	return path.Join(j.Device.Path, j.Policy.DataDir(), strconv.FormatUint(uint64(j.Part), 10))
}

func localCause(err error) health.Cause {
	var stray *diskfile.StrayError
	switch {
	case errors.As(err, &stray):
		return health.CauseStray
	case errors.Is(err, diskfile.ErrBusy):
		return health.CauseBusy
	}
	return health.FileSystemCause(err)
}

func remoteCause(err error) health.Cause {
	var netErr net.Error
	switch {
	case errors.Is(err, ssync.ErrBusy):
		return health.CauseBusy
	case errors.Is(err, ssync.ErrUpdatesFailed):
		return health.CauseRejected
	case errors.Is(err, ErrUnmounted), swift.Is(err, swift.NoDevice):
		return health.CauseUnmounted
	case errors.Is(err, ErrUnresponsive), errors.As(err, &netErr), backend.TimedOut(err), swift.Is(err, swift.Timeout):
		return health.CauseUnreachable
	}
	return health.CauseOther
}

// Unwritable reports whether a local device has refused a write because it is read-only or full.
func Unwritable(err error) bool {
	return errors.Is(err, host.ErrReadOnly) || errors.Is(err, host.ErrNoSpace)
}
