//go:build !linux

package launcher

import "os/exec"

// endWithThread does nothing on this platform.
func endWithThread(*exec.Cmd) {}
