package s3err

import (
	"net/http"

	"apus/impl/web"
)

// ExplainUnavailable tells the client why it gets ServiceUnavailable. It puts the cause in the message as a sentence,
// and in web.CauseHeader as a short code. The cause comes from f, the failures recorded while serving the request,
// unless e.Reason names a more specific one. Other errors stay unchanged.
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
