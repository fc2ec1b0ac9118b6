package harness

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
)

// PIDs returns the IDs of the process and its descendants, with parents before their children.
func (p *Process) PIDs() []int {
	pids := []int{p.PID()}
	for i := 0; i < len(pids); i++ {
		children, _ := Children(pids[i]) // a process that has exited has none
		pids = append(pids, children...)
	}
	return pids
}

// Children returns the IDs of the children of any process. It fails if that process does not exist.
func Children(pid int) ([]int, error) {
	lists, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/children", pid)) // the pattern is valid
	if len(lists) == 0 {
		return nil, fmt.Errorf("process %d does not exist", pid)
	}
	var children []int
	for _, list := range lists {
		text, _ := os.ReadFile(list) // the thread may have exited
		for field := range strings.FieldsSeq(string(text)) {
			if child, err := strconv.Atoi(field); err == nil {
				children = append(children, child)
			}
		}
	}
	return children, nil
}
