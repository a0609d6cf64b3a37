package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
)

// A harness holds the flags, the shared JVM and the totals.
type harness struct {
	gregor, jars, conformance string
	work                      string
	real, verbose, show       bool
	firstPort, ports          int
	jvm                       *jvm

	mu                             sync.Mutex // guards the fields below and the standard output
	compared, intended, effects, n int
	failed                         int
	lastPort                       int
}

func main() {
	h := &harness{lastPort: os.Getpid()}
	flag.StringVar(&h.gregor, "gregor", os.Getenv("GREGOR"), "the gregor `binary`")
	flag.StringVar(&h.jars, "jars", os.Getenv("JARS"), "the `folder` with Kafka's jars")
	flag.StringVar(&h.conformance, "conformance", "conformance", "the project's conformance `folder`")
	flag.BoolVar(&h.real, "real", false, "run the clusters with Apache Kafka")
	flag.BoolVar(&h.verbose, "v", false, "print every result")
	flag.BoolVar(&h.show, "show", false, "run only Kafka's side, and print its results")
	// Servers bind their ports later, so the range is below the one from which the kernel picks ports for other
	// processes, and above the range of free_port in lib.sh.
	flag.IntVar(&h.firstPort, "first-port", 17000, "the lowest `port` for the clusters")
	flag.IntVar(&h.ports, "ports", 5000, "the `number` of ports for the clusters")
	lanes := flag.Int("parallel", 3, "the `number` of sections that run at the same time")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGPIPE)
	err := h.run(ctx, flag.Args(), max(*lanes, 1))
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "tools:", err)
		os.Exit(1)
	}
}

func (h *harness) run(ctx context.Context, names []string, lanes int) (err error) {
	if h.gregor == "" || h.jars == "" {
		return errors.New("-gregor and -jars are required")
	}
	for _, path := range []*string{&h.gregor, &h.jars, &h.conformance} {
		if *path, err = filepath.Abs(*path); err != nil {
			return err
		}
	}
	sections, err := selectSections(filepath.Join(h.conformance, "tools", "cases"), names)
	if err != nil {
		return err
	}
	if h.work, err = os.MkdirTemp("", "gregor-tools-"); err != nil {
		return err
	}
	defer os.RemoveAll(h.work)
	if h.jvm, err = newJVM(h.jars, filepath.Join(h.conformance, "java")); err != nil {
		return err
	}
	defer h.jvm.close()

	var wg sync.WaitGroup
	free := make(chan struct{}, lanes)
	for _, steps := range sections {
		free <- struct{}{}
		wg.Go(func() {
			h.runSection(ctx, steps)
			<-free
		})
	}
	wg.Wait()
	fmt.Printf("%d invocations compared, %d of them with an intended difference; %d effects compared; %d failed\n",
		h.compared, h.intended, h.effects, h.failed)
	if h.failed > 0 {
		return errors.New("the tools differ")
	}
	return ctx.Err()
}

// selectSections reads the named case files. A folder stands for its files, and the default is dir itself.
func selectSections(dir string, names []string) (selected [][]*step, err error) {
	if len(names) == 0 {
		names = []string{"."}
	}
	var files []string
	for _, name := range names {
		if inFolder, _ := filepath.Glob(filepath.Join(dir, name, "*.txt")); len(inFolder) > 0 {
			files = append(files, inFolder...)
		} else {
			files = append(files, name)
		}
	}
	for _, name := range files {
		name, at, one := strings.Cut(strings.Replace(filepath.Base(name), ".txt", "", 1), ":")
		text, err := os.ReadFile(filepath.Join(dir, name+".txt"))
		if errors.Is(err, os.ErrNotExist) {
			text, err = os.ReadFile(filepath.Join(dir, "nightly", name+".txt"))
		}
		if err != nil {
			return nil, err
		}
		sections, err := parseCases(name, string(text))
		if err != nil {
			return nil, err
		}
		if one {
			line, err := strconv.Atoi(at)
			if err != nil {
				return nil, fmt.Errorf("%s:%s: want a line number", name, at)
			}
			for len(sections) > 1 && sections[1][0].line <= line {
				sections = sections[1:]
			}
			sections = sections[:1]
		}
		selected = append(selected, sections...)
	}
	return selected, nil
}

// newDir creates a directory. All names have the same length, so that tables have the same widths on both sides.
func (h *harness) newDir() (string, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.n++
	dir := filepath.Join(h.work, fmt.Sprintf("%06d", h.n))
	return dir, os.Mkdir(dir, 0o755)
}

// report prints and counts the outcome of a step.
func (h *harness) report(s *step, results []result, problem error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	switch {
	case len(results) == 0:
	case s.verb == "$" || s.verb == "interrupt":
		h.compared++
		if s.differs != "" {
			h.intended++
		}
	case s.verb != "gregor":
		h.effects++
	}
	if problem != nil {
		h.failed++
		fmt.Printf("FAIL %s\n%s", s, indent(problem.Error()))
	} else {
		fmt.Printf("ok   %s\n", s)
	}
	if problem == nil && !h.verbose && !h.show {
		return
	}
	for i, r := range results {
		if i == 0 || problem != nil || s.differs != "" {
			fmt.Printf("  %s stdout:\n%s  stderr:\n%s  exit %d\n", sideName(i), indent(r.stdout), indent(r.stderr), r.code)
		}
	}
}

func sideName(i int) string { return [...]string{"kafka", "gregor"}[i] }

func indent(text string) string {
	var b strings.Builder
	for line := range strings.Lines(text) {
		b.WriteString("    | " + strings.TrimSuffix(line, "\n") + "\n")
	}
	return b.String()
}
