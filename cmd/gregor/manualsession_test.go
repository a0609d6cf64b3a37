package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"
)

// manualTimeout limits each step of a page. It only ends a test that would otherwise hang.
const manualTimeout = time.Minute

var (
	pageAddress = regexp.MustCompile(`\b(127\.0\.0\.1|localhost|\w+\.example\.org):(\d+)`)
	pageHost    = regexp.MustCompile(`(\w+)\.example\.org`)
	// A certificate must name the address that replaces its host.
	certificateHost = regexp.MustCompile(`--host \w+\.example\.org`)
	// Commands that report on the cluster are repeated until they succeed, because replication and the metadata of
	// other nodes catch up asynchronously. A person at a terminal is too slow to notice that.
	repeatable = regexp.MustCompile(`^gregor (cluster (health|describe)|tier status|mirror (list|describe)|cluster recover --broker)\b`)
	// A command prints this line if it takes longer than noticeDelay, which any command may on a busy machine.
	waitNotice = regexp.MustCompile(`(?m)^waiting for .*\n`)
)

// A manualSession is the terminal of a reader who follows one page. It runs the gregor executable that TestMain puts
// in PATH.
type manualSession struct {
	t        *testing.T
	page     string
	line     int // of the current step
	dir      string
	env      []string
	files    map[string][]string // the page's properties files, before addresses are replaced
	basePort int
	ports    map[string]int
	brokers  []*manualBroker
}

// A manualBroker is a "gregor serve" in the background.
type manualBroker struct {
	step           manualStep
	cmd            *exec.Cmd
	stdout, stderr string // file names
	exited         chan struct{}
}

func newManualSession(t *testing.T, page string) *manualSession {
	s := &manualSession{t: t, page: page, files: map[string][]string{}, ports: map[string]int{}, basePort: freePortBlock(t)}
	// "gregor serve --cluster" uses consecutive ports from 9092 on.
	for port := 9092; port <= 9098; port++ {
		s.localize(fmt.Sprint("127.0.0.1:", port))
	}
	s.reset()
	return s
}

// Each session has a block of ports below the range from which the kernel picks ephemeral ports.
const firstManualPort, portsPerBlock, portBlocks = 24000, 25, 40

// freePortBlock returns the first port of a block in which no port is in use, and reserves the block until the test ends.
// The reservation is a listener on the port after the block, so that it also holds for other test processes.
func freePortBlock(t *testing.T) int {
	listen := func(port int) (net.Listener, error) { return net.Listen("tcp", fmt.Sprint("127.0.0.1:", port)) }
	isFree := func(base int) bool {
		for port := base; port < base+portsPerBlock; port++ {
			ln, err := listen(port)
			if err != nil {
				return false
			}
			ln.Close()
		}
		return true
	}
	for _, block := range rand.Perm(portBlocks) {
		base := firstManualPort + block*(portsPerBlock+1)
		reservation, err := listen(base + portsPerBlock)
		if err != nil {
			continue
		}
		if isFree(base) {
			t.Cleanup(func() { reservation.Close() })
			return base
		}
		reservation.Close()
	}
	t.Fatal("found no block of free ports")
	return 0
}

// localize replaces each address in text with a loopback address of this session, and /var/lib/gregor with a directory
// that belongs to the first host that text names.
func (s *manualSession) localize(text string) string {
	data := "data"
	if m := pageHost.FindStringSubmatch(text); m != nil {
		data += "-" + m[1]
	}
	text = strings.ReplaceAll(text, "/var/lib/gregor", data)
	text = certificateHost.ReplaceAllString(text, "--host 127.0.0.1")
	return pageAddress.ReplaceAllStringFunc(text, func(address string) string {
		address = strings.Replace(address, "localhost", "127.0.0.1", 1)
		if s.ports[address] == 0 {
			if len(s.ports) == portsPerBlock {
				s.fatalf("the page uses more than %d addresses", portsPerBlock)
			}
			s.ports[address] = s.basePort + len(s.ports)
		}
		return fmt.Sprint("127.0.0.1:", s.ports[address])
	})
}

// reset kills all brokers, and continues in a new directory that has only the page's properties files.
func (s *manualSession) reset() {
	s.signal(syscall.SIGKILL, "")
	s.dir = s.t.TempDir()
	s.t.Cleanup(func() { s.signal(syscall.SIGKILL, "") }) // runs before the directory is removed
	s.env = append(os.Environ(), "GREGOR_BROKER="+s.localize(defaultListen), "GREGOR_COMMAND_CONFIG=", "GREGOR_PROFILE_DIR="+s.t.TempDir())
	for name, lines := range s.files {
		s.writeFile(name, lines)
	}
}

func (s *manualSession) writeFile(name string, lines []string) {
	s.files[name] = lines
	s.check(os.WriteFile(filepath.Join(s.dir, name), []byte(s.localize(strings.Join(lines, "\n")+"\n")), 0o600))
}

func (s *manualSession) run(step manualStep) {
	s.line = step.line
	if step.file != "" {
		s.writeFile(step.file, step.text)
		return
	}
	for i, line := range step.text {
		step.text[i] = s.localize(line)
	}
	if strings.HasPrefix(step.command, "gregor serve") {
		s.serve(step)
		return
	}
	s.awaitBrokers()
	if step.directive != "" {
		s.directive(strings.Fields(step.directive))
	} else if variables, ok := strings.CutPrefix(step.command, "export "); ok {
		s.env = append(s.env, strings.Fields(s.localize(variables))...)
	} else {
		s.execute(step)
	}
}

// directive carries out a step that the page describes in prose:
//
//	stop [TEXT]                    shut down the brokers whose command contains TEXT
//	kill [TEXT]                    kill -9 those brokers
//	reset                          start again without brokers and data
//	copy FROM TO KEY=VALUE...      copy a properties file of the page, and change some keys
//	corrupt FILE TEXT              flip a bit of TEXT in FILE
//	lose-marker DIR                fill an empty partition with a transaction whose marker is corrupt
func (s *manualSession) directive(words []string) {
	switch args := words[1:]; words[0] {
	case "stop":
		s.signal(syscall.SIGTERM, strings.Join(args, " "))
	case "kill":
		s.signal(syscall.SIGKILL, strings.Join(args, " "))
	case "reset":
		s.reset()
	case "copy":
		lines := slices.Clone(s.files[args[0]])
		for _, setting := range args[2:] {
			key, _, _ := strings.Cut(setting, "=")
			lines[slices.IndexFunc(lines, func(line string) bool { return strings.HasPrefix(line, key+"=") })] = setting
		}
		s.writeFile(args[1], lines)
	case "corrupt":
		s.check(flipBit(filepath.Join(s.dir, args[0]), args[1]))
	case "lose-marker":
		s.check(writeUndecidedTransaction(filepath.Join(s.dir, args[0])))
	default:
		s.fatalf("unknown directive %q", words[0])
	}
}

func (s *manualSession) shell(ctx context.Context, command string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, "sh", "-c", s.localize(command))
	cmd.Dir, cmd.Env, cmd.WaitDelay = s.dir, s.env, time.Second
	return cmd
}

// execute runs a command to its end, and checks its exit status and output.
func (s *manualSession) execute(step manualStep) {
	ctx, cancel := context.WithTimeout(context.Background(), manualTimeout)
	defer cancel()
	var failure string
	for ctx.Err() == nil {
		cmd := s.shell(ctx, step.command)
		output, err := cmd.CombinedOutput()
		if strconv.Itoa(cmd.ProcessState.ExitCode()) == step.status && outputMatches(step.text, waitNotice.ReplaceAllString(string(output), "")) {
			return
		}
		if failure == "" || ctx.Err() == nil {
			failure = fmt.Sprintf("%s\n%v, with the output:\n%swant exit status %s, with the output:\n%s",
				step.command, cmp.Or(err, errors.New("exit status 0")), output, step.status, strings.Join(step.text, "\n"))
		}
		if !repeatable.MatchString(step.command) {
			break
		}
		time.Sleep(50 * time.Millisecond) // the brokers are separate processes
	}
	s.fatalf("%s", failure)
}

// serve starts a broker. It does not wait, because the nodes of a new cluster become ready only together.
func (s *manualSession) serve(step manualStep) {
	step.command = "exec " + step.command
	if _, name, ok := strings.Cut(step.command, "--config "); ok {
		// "gregor certs" prints a file with a fixed port.
		path := filepath.Join(s.dir, strings.Fields(name)[0])
		text, err := os.ReadFile(path)
		s.check(err)
		s.check(os.WriteFile(path, []byte(strings.ReplaceAll(string(text), "localhost:9093", s.localize("localhost:9093"))), 0o600))
	} else if !strings.Contains(step.command, "--listen") {
		step.command += " --listen " + defaultListen
	}
	if step.status != "0" {
		s.execute(step)
		return
	}
	b := &manualBroker{step: step, cmd: s.shell(context.Background(), step.command), exited: make(chan struct{})}
	create := func(suffix string) *os.File {
		f, err := os.Create(filepath.Join(s.dir, fmt.Sprint("line-", step.line, suffix)))
		s.check(err)
		return f
	}
	stdout, stderr := create(".out"), create(".err")
	defer stdout.Close()
	defer stderr.Close()
	b.cmd.Stdout, b.cmd.Stderr, b.stdout, b.stderr = stdout, stderr, stdout.Name(), stderr.Name()
	s.check(b.cmd.Start())
	s.brokers = append(s.brokers, b)
	go func() {
		b.cmd.Wait()
		close(b.exited)
	}()
}

// awaitBrokers waits until every broker has printed that it is ready, and what else the page shows. A controller that
// waits for a recovery becomes ready only after a later command.
func (s *manualSession) awaitBrokers() {
	deadline := time.After(manualTimeout)
	for _, b := range s.brokers {
		if strings.Contains(b.step.command, "gregor.await.recovery=true") {
			continue
		}
		for {
			output, err := os.ReadFile(b.stdout)
			s.check(err)
			if strings.Contains(string(output), " ready ") && outputMatches(b.step.text, string(output)) {
				break
			}
			select {
			case <-b.exited:
				s.fatalf("the broker of line %d exited", b.step.line)
			case <-deadline:
				s.fatalf("the broker of line %d is not ready, or printed other output than the page shows:\n%s", b.step.line, output)
			case <-time.After(5 * time.Millisecond):
			}
		}
	}
}

// signal ends the brokers whose command contains text. After SIGTERM they must exit with status 0.
func (s *manualSession) signal(signal syscall.Signal, text string) {
	for _, b := range slices.Clone(s.brokers) {
		if !strings.Contains(b.step.command, text) {
			continue
		}
		b.cmd.Process.Signal(signal)
		<-b.exited
		if signal == syscall.SIGTERM && !b.cmd.ProcessState.Success() {
			s.fatalf("the broker of line %d did not shut down cleanly: %v", b.step.line, b.cmd.ProcessState)
		}
		s.brokers = slices.DeleteFunc(s.brokers, func(other *manualBroker) bool { return other == b })
	}
}

func (s *manualSession) check(err error) {
	if err != nil {
		s.fatalf("%v", err)
	}
}

// fatalf fails the test at the current line of the page, and shows the logs of the running brokers.
func (s *manualSession) fatalf(format string, args ...any) {
	for _, b := range s.brokers {
		log, _ := os.ReadFile(b.stderr)
		s.t.Logf("log of the broker of line %d:\n%s", b.step.line, log)
	}
	s.t.Fatalf("%s:%d: %s", s.page, s.line, fmt.Sprintf(format, args...))
}
