// Command generate writes the sets of one release with that release's binary; see package released. It must run on Linux in the
// root of the repository, and uses loopback ports from 25000 to 26999.
//
//	generate COMMIT BINARY
//
// To write a single set, append the rest of its name to the commit, as in COMMIT-node-clean.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/gregor-kafka/gregor/internal/testkit/golden"
	"github.com/gregor-kafka/gregor/internal/testkit/released"
)

const setsDir = "internal/testkit/golden/sets"

func main() {
	if len(os.Args) != 3 {
		log.Fatal("usage: generate COMMIT BINARY")
	}
	sets := golden.ReleasedSets()
	selected := func(s golden.ReleasedSet) bool { return s.Commit == os.Args[1] || s.Name() == "gregor-"+os.Args[1] }
	if !slices.ContainsFunc(sets, selected) {
		log.Fatalf("golden.ReleasedSets has no set for %s", os.Args[1])
	}
	binary, err := filepath.Abs(os.Args[2])
	if err != nil {
		log.Fatal(err)
	}
	for i, set := range sets {
		if selected(set) {
			(&generator{set: set, binary: binary, basePort: 25000 + 30*i}).run()
			log.Print("wrote ", set.Name())
		}
	}
}

// A generator writes one set.
type generator struct {
	set      golden.ReleasedSet
	binary   string
	basePort int
	dir      string // the working directory of the nodes, which becomes the archive
	logs     string // the directory for their output
	nodes    []*node
	ctx      context.Context
	client   *released.Client // of the running nodes
}

// Fatalf kills the nodes and exits. It keeps their files for diagnosis.
func (g *generator) Fatalf(format string, args ...any) {
	g.end(os.Kill)
	log.Fatalf("%s: %s; the nodes' files and output are in %s", g.set.Name(), fmt.Sprintf(format, args...), g.logs)
}

func (g *generator) must(err error) {
	if err != nil {
		g.Fatalf("%v", err)
	}
}

func (g *generator) path(name string) string { return filepath.Join(g.dir, name) }

func (g *generator) writeFile(name, text string) {
	g.must(os.WriteFile(g.path(name), []byte(text), 0o644))
}

func (g *generator) run() {
	var err error
	g.logs, err = os.MkdirTemp("", "gregor-generate-")
	g.must(err)
	g.dir = filepath.Join(g.logs, "set")
	g.must(os.Mkdir(g.dir, 0o755))
	g.configure()
	ctx, cancel := context.WithTimeout(context.Background(), 14*time.Minute)
	defer cancel()
	g.ctx = ctx

	write := g.fill
	if g.set.RolledBack {
		write = g.rollBack
	}
	served := settled(write())
	if g.set.Killed {
		g.end(os.Kill)
	} else {
		g.shutDown()
	}

	g.writeFile("served.txt", strings.Join(served, "\n"))
	g.writeFile("written.txt", time.Now().UTC().Format(time.RFC3339))
	if g.set.Format >= 3 && !g.set.RolledBack {
		g.writeProfiles()
	}
	g.requireOwnFiles()
	g.pack(filepath.Join(setsDir, g.set.Name()+".tar.gz"))
	g.must(os.RemoveAll(g.logs))
}

// settled returns the state once it has stayed the same for longer than the delay of the tier's backup.
func settled(c *released.Client) []string {
	for before := c.Observe(); ; {
		time.Sleep(4 * time.Second)
		after := c.Observe()
		if slices.Equal(before, after) {
			return after
		}
		before = after
	}
}
