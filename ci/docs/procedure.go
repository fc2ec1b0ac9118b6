package docs

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
)

// Action is a command in a numbered step of a procedure.
type Action struct {
	Step int
	// Prompt is "store1#" for root on that machine, "#" for root on any machine, or "$" for a client.
	Prompt string
	Line   string
	// Output has the lines that the page shows below the command.
	Output []string
}

var (
	stepLine   = regexp.MustCompile(`^(\d+)\. `)
	promptLine = regexp.MustCompile(`^(\w*#|\$) (.*)`)
	number     = regexp.MustCompile(`\b\d+\b`)
)

// Procedure returns the commands in the numbered steps between a heading of a page and the next heading.
func Procedure(page, heading string) (actions []Action, err error) {
	const indent = "       " // of code in a list item
	_, section, _ := strings.Cut(page, "# "+heading+"\n")
	section, _, _ = strings.Cut(section, "\n#")
	step := 0
	for line := range strings.Lines(section) {
		code, isCode := strings.CutPrefix(strings.TrimSuffix(line, "\n"), indent)
		if match := stepLine.FindStringSubmatch(line); match != nil {
			step, _ = strconv.Atoi(match[1]) // it has only digits
		}
		switch command := promptLine.FindStringSubmatch(code); {
		case !isCode:
		case command != nil:
			actions = append(actions, Action{Step: step, Prompt: command[1], Line: command[2]})
		case len(actions) == 0 || actions[len(actions)-1].Step != step:
			return nil, fmt.Errorf("step %d of %q shows %q without a command; begin a command with a prompt", step, heading, code)
		default:
			last := &actions[len(actions)-1]
			last.Output = append(last.Output, code)
		}
	}
	if len(actions) == 0 {
		return nil, fmt.Errorf("the page has no numbered steps with commands under %q", heading)
	}
	return actions, nil
}

// Explains reports whether a command's output has the lines that the page shows, in their order.
// In those, "…" stands for any text, and a number for any number.
func (a Action) Explains(output string) bool {
	pattern := number.ReplaceAllLiteralString(regexp.QuoteMeta(strings.Join(a.Output, "…")), `\d+`)
	return regexp.MustCompile("(?s)" + strings.ReplaceAll(pattern, "…", ".*")).MatchString(output)
}
