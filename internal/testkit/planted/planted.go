package planted

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"hash/crc32"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"testing"

	"github.com/gregor-kafka/gregor/internal/testkit/testsize"
)

var (
	enabled  = flag.Bool("planted", false, "run the tests with each planted fault, and check that they fail")
	oneIn    = flag.Uint("planted.onein", 1, "with -planted, run only about one in this many faults, chosen by the names of their tests")
	seedsMax = flag.Int("planted.seeds", 300, "with -planted, the number of seeds to search if a fault's own seed does not detect it")
)

// seedAttempts is how often a fault's own seed runs before the search, because a seed does not fix the goroutine schedule.
const seedAttempts = 5

const oneSeed = "-seeds=1"

var errUndetected = errors.New("did not detect the planted fault")

// A Fault is a deliberate bug. Each change consists of a file path relative to the test's package, text that occurs
// exactly once in that file, and its replacement. The text must be part of a function.
type Fault struct {
	Name    string
	Changes [][3]string

	// Symptom is a regular expression for the output of the failure. It replaces that of the group.
	Symptom string

	// Seed is the seed to try first, or 0 if the tests do not have the flags -first and -seeds.
	Seed int
}

// A Group is a list of faults that the same tests must detect.
type Group struct {
	Faults  []Fault
	Symptom *regexp.Regexp
	Dir     string   // the package of the tests, relative to that of the caller
	Args    []string // for the test executable
}

// Find is FindAll for one group, whose tests are in the caller's package.
func Find(t *testing.T, faults []Fault, symptom *regexp.Regexp, args ...string) {
	FindAll(t, Group{Faults: faults, Symptom: symptom, Args: args})
}

// FindAll runs a subtest for each fault, which fails unless the fault is detected. That takes minutes, so without the
// -planted flag it only checks that the faults still match the source. The long size must detect every fault. In the short
// size, a fault that is not detected is skipped, so the output shows what "go test" alone would find.
func FindAll(t *testing.T, groups ...Group) {
	b, err := newBuild(t.TempDir(), groups)
	if err != nil {
		t.Fatal(err)
	}
	if !*enabled {
		return
	}
	for _, g := range groups {
		for _, f := range g.Faults {
			t.Run(f.Name, func(t *testing.T) {
				if uint(crc32.ChecksumIEEE([]byte(t.Name())))%max(*oneIn, 1) != 0 {
					t.Skip("not in the sample")
				}
				found, err := b.detect(t, g, f)
				if errors.Is(err, errUndetected) && !testsize.Long() {
					t.Skip("the short size does not detect it; LONG=1 must")
				}
				if err != nil {
					t.Fatal(err)
				}
				t.Logf("%.300s", found)
			})
		}
	}
}

// A build makes and runs the test executables that contain a set of faults.
type build struct {
	dir, overlay string
	executables  map[string]string // by Group.Dir
	passed       map[string]bool   // the commands that have passed without a fault
}

func newBuild(dir string, groups []Group) (*build, error) {
	var faults []Fault
	for _, g := range groups {
		faults = append(faults, g.Faults...)
	}
	overlay, err := writeOverlay(dir, faults)
	return &build{dir: dir, overlay: overlay, executables: map[string]string{}, passed: map[string]bool{}}, err
}

// detect returns the symptom with which the tests fail because of f.
func (b *build) detect(t *testing.T, g Group, f Fault) (string, error) {
	if err := b.compile(t, g.Dir); err != nil {
		return "", err
	}
	if f.Symptom != "" {
		g.Symptom = regexp.MustCompile(".*(?:" + f.Symptom + ").*")
	}
	for _, args := range f.attempts(g.Args) {
		out, err := b.run(t, g.Dir, f.Name, args)
		if err == nil {
			continue
		}
		if found := g.Symptom.Find(out); found != nil {
			return string(found), b.checkWithoutFault(t, g.Dir, args)
		}
		t.Logf("%v fails without the symptom `%v`:\n%.4000s", args, g.Symptom, out)
	}
	return "", fmt.Errorf("%v %w", g.Args, errUndetected)
}

// attempts returns the arguments of each run that may detect f. The short size gets no seed that it would not choose itself.
func (f Fault) attempts(args []string) (list [][]string) {
	if f.Seed == 0 || !testsize.Long() {
		return [][]string{args}
	}
	seeds := slices.Repeat([]int{f.Seed}, seedAttempts)
	for i := range *seedsMax {
		seeds = append(seeds, i+1)
	}
	for _, seed := range seeds {
		list = append(list, slices.Concat(args, []string{fmt.Sprint("-first=", seed), oneSeed}))
	}
	return list
}

func (b *build) checkWithoutFault(t *testing.T, dir string, args []string) error {
	command := fmt.Sprint(dir, args)
	if b.passed[command] {
		return nil
	}
	out, err := b.run(t, dir, "", args)
	if err != nil {
		return fmt.Errorf("%v also fails without the fault: %w\n%s", args, err, out)
	}
	b.passed[command] = true
	return nil
}

// compile builds the test executable of a package, unless it exists.
func (b *build) compile(t *testing.T, dir string) error {
	if b.executables[dir] != "" {
		return nil
	}
	path := filepath.Join(b.dir, fmt.Sprint(len(b.executables), ".test.exe"))
	out, err := exec.CommandContext(t.Context(), "go", "test", "-C", cmp.Or(dir, "."), "-c", "-o", path, "-overlay", b.overlay, "-vet=off", "-ldflags=-s").CombinedOutput()
	if err != nil {
		return fmt.Errorf("the planted faults do not compile: %w\n%s", err, out)
	}
	b.executables[dir] = path
	return nil
}

// run runs the tests of a package with the named fault, or with none if the name is empty.
func (b *build) run(t *testing.T, dir, fault string, args []string) ([]byte, error) {
	cmd := exec.CommandContext(t.Context(), b.executables[dir], append([]string{"-test.failfast", "-test.timeout=10m"}, args...)...)
	cmd.Dir, cmd.Env = dir, append(os.Environ(), faultVariable+"="+fault)
	if slices.Contains(args, oneSeed) {
		cmd.Env = append(cmd.Env, "GOMAXPROCS=1") // cheaper, and a seed's runs are more alike
	}
	return cmd.CombinedOutput()
}
