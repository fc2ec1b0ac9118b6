package harness

import (
	"os"
	"strings"
	"sync"
)

// Buffer collects output in memory. It is safe for concurrent use, so several processes can share one.
type Buffer struct {
	mu   sync.Mutex
	text strings.Builder
}

func (b *Buffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.Write(p)
}

func (b *Buffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.String()
}

// Tail returns the last n bytes of text.
func Tail(text string, n int) string { return text[max(0, len(text)-n):] }

// Output returns the contents of the log file or the [Buffer] that receives the standard error of the
// process. If the file cannot be read, it returns the error's text.
func (p *Process) Output() string {
	if buffer, ok := p.cmd.Stderr.(*Buffer); ok {
		return buffer.String()
	}
	if p.Log == "" {
		return ""
	}
	text, err := os.ReadFile(p.Log)
	if err != nil {
		return err.Error()
	}
	return string(text)
}

// Tail returns the last 4 KiB of the output.
func (p *Process) Tail() string { return Tail(p.Output(), 4<<10) }

const maxErrorLines = 60

// Errors returns the first lines of the output that report errors, with the stack traces that follow them.
func (p *Process) Errors() string {
	var lines []string
	inError := false
	for line := range strings.Lines(p.Output()) {
		inError = reportsError(line) || inError && isContinuation(line)
		if inError {
			lines = append(lines, line)
		}
		if len(lines) == maxErrorLines {
			break
		}
	}
	return strings.Join(lines, "")
}

func reportsError(line string) bool {
	return strings.Contains(line, "ERROR") || strings.Contains(line, "Traceback") || strings.Contains(line, "panic")
}

// isContinuation reports whether a line is indented like a stack trace, or continues a syslog message.
func isContinuation(line string) bool { return strings.ContainsAny(line[:1], " \t#") }
