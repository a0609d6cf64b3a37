package main

import (
	"flag"
	"os"
	"os/exec"
	"strings"
	"testing"
)

// ownProcessVariable names the test that a process was started for.
const ownProcessVariable = "TEST_IN_OWN_PROCESS"

// inOwnProcess repeats the calling test in a child process, and reports whether the caller is that child. The commands read
// the environment and the working directory, and a test that changes those can only run in parallel in its own process.
//
// go test does not see which files the child reads, so a test that reads the manual or testdata must not use this.
func inOwnProcess(t *testing.T) bool {
	t.Helper()
	if os.Getenv(ownProcessVariable) == t.Name() {
		return true
	}
	t.Parallel()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	args := []string{"-test.v", "-test.run=^" + t.Name() + "$"}
	for _, name := range []string{"test.timeout", "test.gocoverdir"} {
		args = append(args, "-"+name+"="+flag.Lookup(name).Value.String())
	}
	child := exec.CommandContext(t.Context(), self, args...)
	child.Env = append(os.Environ(), ownProcessVariable+"="+t.Name())
	output, err := child.CombinedOutput()
	switch {
	case err != nil:
		t.Fatalf("%v\n%s", err, output)
	case strings.Contains(string(output), "--- SKIP: "+t.Name()+" "):
		t.Skipf("%s", output)
	case !strings.Contains(string(output), "--- PASS: "+t.Name()+" "):
		t.Fatalf("the child process did not run the test:\n%s", output)
	}
	return false
}
