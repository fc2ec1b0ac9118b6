package s3err

import (
	"net/http"

	"apus/impl/web"
)

// ExplainUnavailable gives a ServiceUnavailable error a message that names its cause, from the
// failures of the request and the reason of the error. Other errors stay unchanged.
func (e *Error) ExplainUnavailable(f web.Failure) {
	if e.Code != ServiceUnavailable {
		return
	}
	codes, sentences := f.Describe()
	switch e.Reason {
	case "clock_behind", "mpu_clock_skew":
		codes, sentences = "clock", "The last write is dated ahead of this proxy's clock."
	case "iam", "events":
		codes, sentences = e.Reason, e.Message
	case "timeout":
		if f == 0 {
			codes, sentences = "timeout", "The operation took too long."
		}
	}
	if e.Header == nil {
		e.Header = http.Header{}
	}
	e.Header.Set(web.CauseHeader, codes)
	e.Message = sentences + " Please try again."
}
