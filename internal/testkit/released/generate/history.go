package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"

	"github.com/gregor-kafka/gregor/internal/testkit/released"
)

// fill uses every feature of the release, and leaves the nodes running.
func (g *generator) fill() *released.Client {
	rollBackSource := func() {}
	if g.set.Format >= 4 {
		g.start().WriteSource()
		g.shutDown()
		rollBackSource = g.snapshot(g.path(fmt.Sprint("node", released.SourceNode)))
	}
	if g.set.Format >= 5 {
		g.start().WriteUnsynced()
		g.losePower()
	}
	c := g.start()
	c.Write()
	if g.set.Format >= 4 {
		c.WriteMirrors(g.administer)
		g.backUp(0)
	}
	g.shutDown()
	g.corrupt()
	rollBackSource()

	c = g.start()
	c.WriteAfterRestart()
	if g.set.Format >= 4 {
		c.ChangeMirrors(g.administer)
		c.WriteDeleted(g.administer)
	}
	if g.set.Format >= 5 {
		c.AcceptLoss(g.administer)
		c.WriteDelayed(g.administer)
	}
	if g.set.Format >= 4 {
		g.backUp(1) // the corruption makes it partial
	}
	return c
}

// rollBack gives the node an earlier copy of its metadata log, and leaves it running.
func (g *generator) rollBack() *released.Client {
	g.start().WriteBeforeSnapshot()
	g.shutDown()
	restore := g.snapshot(g.find("__cluster_metadata-0")[0])
	g.start().WriteAfterSnapshot()
	g.shutDown()
	restore()
	if g.set.Format == 1 {
		return g.start()
	}
	return g.start("--put-aside-strays")
}

// snapshot copies a directory of a stopped node. The returned function replaces the directory with the copy.
func (g *generator) snapshot(dir string) (restore func()) {
	copied := filepath.Join(g.logs, "snapshot")
	g.must(os.CopyFS(copied, os.DirFS(dir)))
	return func() {
		g.must(os.RemoveAll(dir))
		g.must(os.Rename(copied, dir))
	}
}

// administer is a released.Command.
func (g *generator) administer(args ...string) {
	g.output(0, append(args, "--broker", g.address(1, 0))...)
}

func (g *generator) backUp(status int) {
	args := []string{"backup", "create", "backups", "--broker", g.address(1, 0)}
	if g.set.Encrypted {
		args = append(args, "--key", "tier.key")
	}
	g.output(status, args...)
	g.writeFile("backups.json", g.output(0, "backup", "list", "backups", "--json"))
}

// output runs a command that must exit with the given status.
func (g *generator) output(status int, args ...string) string {
	cmd := g.command(args...)
	output, err := cmd.Output()
	if cmd.ProcessState.ExitCode() != status {
		if exit, ok := errors.AsType[*exec.ExitError](err); ok {
			output = append(output, exit.Stderr...)
		}
		g.Fatalf("gregor %q: got %v, want exit status %d: %s", args, err, status, output)
	}
	return string(output)
}
