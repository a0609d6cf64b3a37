package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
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
	record, replay            bool
	quiet                     bool // omits the steps that pass
	firstPort, ports          int
	jvm                       *jvm

	mu                             sync.Mutex // guards the fields below
	out                            io.Writer
	compared, intended, effects, n int
	failed, unrecorded             int
	lastPort                       int
}

func newHarness(out io.Writer) *harness {
	// Servers bind their ports later, so the range is below the one from which the kernel picks ports for other
	// processes, and above the range of free_port in lib.sh.
	return &harness{out: out, firstPort: 17000, ports: 5000, lastPort: os.Getpid()}
}

func main() {
	h := newHarness(os.Stdout)
	flag.StringVar(&h.gregor, "gregor", os.Getenv("GREGOR"), "the gregor `binary`")
	flag.StringVar(&h.jars, "jars", os.Getenv("JARS"), "the `folder` with Kafka's jars")
	flag.StringVar(&h.conformance, "conformance", ".", "the project's conformance `folder`")
	flag.BoolVar(&h.real, "real", false, "run the clusters with Apache Kafka")
	flag.BoolVar(&h.verbose, "v", false, "print every result")
	flag.BoolVar(&h.show, "show", false, "run only Kafka's side, and print its results")
	flag.BoolVar(&h.record, "record", false, "store the results of Kafka's side for the case files that pass")
	flag.BoolVar(&h.replay, "replay", false, "run only gregor's side, and compare it with the stored results")
	flag.IntVar(&h.firstPort, "first-port", h.firstPort, "the lowest `port` for the clusters")
	flag.IntVar(&h.ports, "ports", h.ports, "the `number` of ports for the clusters")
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

func (h *harness) checkFlags(names []string) error {
	switch {
	case h.gregor == "" || h.jars == "" && !h.replay:
		return errors.New("-gregor is required, and so is -jars or -replay")
	case !h.record && !h.replay:
	case h.record && h.replay || h.real || h.show:
		return errors.New("-record and -replay cannot be combined with each other, -real or -show")
	case slices.ContainsFunc(names, func(name string) bool { return strings.Contains(name, ":") }):
		return errors.New("-record and -replay take whole case files; omit the line number")
	}
	return nil
}

func (h *harness) run(ctx context.Context, names []string, lanes int) (err error) {
	if err := h.checkFlags(names); err != nil {
		return err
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
	recordings := filepath.Join(h.conformance, "tools", "recorded")
	if h.replay {
		if err := readRecordings(recordings, sections); err != nil {
			return err
		}
	} else {
		if h.jvm, err = newJVM(h.jars, filepath.Join(h.conformance, "java")); err != nil {
			return err
		}
		defer h.jvm.close()
	}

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
	if h.record {
		err = writeRecordings(recordings, sections)
	}
	return errors.Join(err, ctx.Err(), h.summarize())
}

// summarize prints the totals after all sections have ended. It returns an error if the run does not pass.
func (h *harness) summarize() error {
	if h.unrecorded > 0 {
		fmt.Fprintf(h.out, "%d steps are marked as unrecorded, and were not compared\n", h.unrecorded)
	}
	fmt.Fprintf(h.out, "%d invocations compared, %d of them with an intended difference; %d effects compared; %d failed\n",
		h.compared, h.intended, h.effects, h.failed)
	if h.failed > 0 {
		return errors.New("the tools differ")
	}
	if h.compared+h.effects == 0 {
		return errors.New("no step was compared")
	}
	return nil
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
	case h.replay && s.unrecorded != "":
		h.unrecorded++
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
		fmt.Fprintf(h.out, "FAIL %s\n%s", s, indent(problem.Error()))
	} else if !h.quiet {
		fmt.Fprintf(h.out, "ok   %s\n", s)
	}
	if problem == nil && !h.verbose && !h.show {
		return
	}
	for i, r := range results {
		if i == 0 || problem != nil || s.differs != "" {
			fmt.Fprintf(h.out, "  %s stdout:\n%s  stderr:\n%s  exit %d\n", sideName(i), indent(r.stdout), indent(r.stderr), r.code)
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
