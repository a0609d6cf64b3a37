// Command mirror runs one stage of the suite in conformance/mirror.sh, which starts and stops the brokers.
//
//	mirror [flags] move JAVA...   fills the source, mirrors it, and moves the applications to the target
//	mirror [flags] failover       promotes a second mirror after the source has been killed
//	mirror [flags] reopened       checks a Kafka that has been started on the target's directory
//
// JAVA is the command that runs conformance/java/mirror/Applications.java. A stage ends at its first failed check.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log"
	"os"
	"os/exec"
	"strings"
	"time"
)

// A suite has the settings and the clients of a stage.
type suite struct {
	name           string // of the source, for the output
	gregor         string // the binary
	python         string // the interpreter, with confluent-kafka
	secrets        string // the directory with the client properties
	served         string // the file in which the stage failover saves the target's records
	secure         string // the source's address for the mirror
	source, target *cluster
	java           []string
	children       []*process
}

// A step is one line of the output.
type step struct {
	name string
	run  func(context.Context) error
}

// stepTimeout is generous, because the suite shares the machine with others.
const stepTimeout = 4 * time.Minute

func main() {
	s := new(suite)
	flag.StringVar(&s.name, "name", "", "name of the source in the output")
	flag.StringVar(&s.gregor, "gregor", "", "the gregor binary")
	flag.StringVar(&s.python, "python", "", "a Python that has confluent-kafka")
	flag.StringVar(&s.secrets, "secrets", "", "directory of the client properties")
	flag.StringVar(&s.served, "served", "", "file for the records that gregor has served")
	flag.StringVar(&s.secure, "secure", "", "address of the source's SASL_SSL listener")
	source, target := flag.String("source", "", "address of the source's plain listener"), flag.String("target", "", "address of the target")
	flag.Parse()
	s.source, s.target = newCluster(*source), newCluster(*target)
	var steps []step
	switch flag.Arg(0) {
	case "move":
		s.java = flag.Args()[1:]
		steps = append(s.copySteps(), s.cutoverSteps()...)
	case "failover":
		steps = s.failoverSteps()
	case "reopened":
		steps = s.reopenedSteps()
	default:
		log.Fatal("usage: mirror [flags] move|failover|reopened")
	}
	passed := s.run(steps)
	s.killChildren()
	if !passed {
		os.Exit(1)
	}
}

func (s *suite) run(steps []step) bool {
	for _, step := range steps {
		ctx, cancel := context.WithTimeout(context.Background(), stepTimeout)
		began := time.Now()
		err := step.run(ctx)
		cancel()
		if err != nil {
			fmt.Printf("FAIL %s: %s\n     %s\n", s.name, step.name, strings.ReplaceAll(err.Error(), "\n", "\n     "))
			for _, mirror := range []string{mainMirror, standbyMirror} {
				status, _ := s.mirror(context.Background(), "describe", mirror, "--partitions") // it only adds to the log
				log.Print(status)
			}
			return false
		}
		fmt.Printf("ok   %s: %s (%.1f s)\n", s.name, step.name, time.Since(began).Seconds())
	}
	return true
}

// mirror runs `gregor mirror` against the target. The error includes the output.
func (s *suite) mirror(ctx context.Context, args ...string) (string, error) {
	out, err := exec.CommandContext(ctx, s.gregor, append([]string{"mirror", "-b", s.target.address}, args...)...).CombinedOutput()
	if err != nil {
		err = fmt.Errorf("gregor mirror %s: %w\n%s", strings.Join(args, " "), err, out)
	}
	return string(out), err
}

// A finalError ends eventually at once.
type finalError struct{ error }

// eventually calls f until it succeeds. When ctx ends, it returns the last error that was not caused by that.
func eventually(ctx context.Context, f func() error) error {
	var last error
	for {
		err := f()
		if err == nil || errors.As(err, new(finalError)) {
			return err
		}
		if last == nil || ctx.Err() == nil {
			last = err
		}
		select {
		case <-ctx.Done():
			return last
		case <-time.After(200 * time.Millisecond):
		}
	}
}
