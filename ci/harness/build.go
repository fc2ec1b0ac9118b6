package harness

import (
	"fmt"
	"os/exec"
)

// Build compiles apus and apus-conform from the module at root. It writes them to dir, which is
// absolute or relative to root.
func Build(root, dir string) error {
	cmd := exec.Command("go", "build", "-o", dir+"/", "./cmd/apus", "./cmd/apus-conform")
	cmd.Dir = root
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("building the commands: %w\n%s", err, out)
	}
	return nil
}
