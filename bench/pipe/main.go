//go:build unix

// Command pipe compares gregor produce and gregor consume with kcat. It sends lines through a pipe to one broker, which
// it starts, and reads them back through a pipe. The tools take turns, and the table shows the median of each figure.
//
//	go build -o /tmp/gregor ./cmd/gregor && go -C bench run ./pipe -gregor /tmp/gregor
//
// Both tools run with their defaults, so both wait for all replicas, and only gregor is idempotent. Each size has its
// own rows, so that the peak memory of a short and a long stream can be compared.
package main

import (
	"bufio"
	"bytes"
	"errors"
	"flag"
	"fmt"
	"io"
	"log"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"text/tabwriter"
	"time"
)

const lineSize = 1 << 10

type bench struct {
	gregor, kcat, address string
	partitions, rounds    int
}

// A sample is the cost of one process.
type sample struct {
	elapsed, cpu time.Duration
	peakMiB      float64
}

func main() {
	var b bench
	flag.StringVar(&b.gregor, "gregor", "gregor", "path of the gregor binary")
	flag.StringVar(&b.kcat, "kcat", "kcat", "path of kcat")
	flag.StringVar(&b.address, "listen", "127.0.0.1:19092", "address of the broker")
	flag.IntVar(&b.partitions, "partitions", 1, "partitions of each topic")
	flag.IntVar(&b.rounds, "rounds", 5, "runs of each tool")
	sizes := flag.String("mib", "256,1024", "sizes of the stream, in MiB")
	flag.Parse()
	if err := b.run(strings.Split(*sizes, ",")); err != nil {
		log.Fatal(err)
	}
}

func (b bench) run(sizes []string) error {
	dir, err := os.MkdirTemp("", "gregor-pipe")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	stop, err := b.serve(dir)
	if err != nil {
		return err
	}
	defer stop()
	table := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', 0)
	defer table.Flush()
	fmt.Fprintln(table, "MiB\tcommand\tgregor MiB/s\tkcat MiB/s\tratio\tgregor CPU\tkcat CPU\tgregor peak MiB\tkcat peak MiB")
	for _, size := range sizes {
		mib, err := strconv.Atoi(size)
		if err != nil || mib < 1 || b.rounds < 1 {
			return errors.New("-mib and -rounds take positive numbers")
		}
		samples, err := b.measure(mib)
		if err != nil {
			return err
		}
		for _, command := range []string{"produce", "consume"} {
			g, k := median(samples["gregor "+command]), median(samples["kcat "+command])
			fmt.Fprintf(table, "%d\t%s\t%.0f\t%.0f\t%.2f\t%.2fs\t%.2fs\t%.0f\t%.0f\n", mib, command, float64(mib)/g.elapsed.Seconds(),
				float64(mib)/k.elapsed.Seconds(), k.elapsed.Seconds()/g.elapsed.Seconds(), g.cpu.Seconds(), k.cpu.Seconds(), g.peakMiB, k.peakMiB)
		}
	}
	return nil
}

// serve starts the broker and waits until it is ready.
func (b bench) serve(dir string) (stop func(), _ error) {
	broker := exec.Command(b.gregor, "serve", "--data", dir, "--listen", b.address, "--set", "log.segment.delete.delay.ms=0")
	out, err := broker.StdoutPipe()
	if err == nil {
		err = broker.Start()
	}
	if err != nil {
		return nil, err
	}
	for lines := bufio.NewScanner(out); lines.Scan(); {
		if strings.Contains(lines.Text(), "ready") {
			return func() { _, _ = broker.Process.Kill(), broker.Wait() }, nil
		}
	}
	return nil, fmt.Errorf("the broker did not start on %s: %w", b.address, broker.Wait())
}

// measure runs each tool's producer and consumer on a new topic, once per round.
func (b bench) measure(mib int) (map[string][]sample, error) {
	samples, count := map[string][]sample{}, strconv.Itoa(mib<<20/lineSize)
	for round := range 2 * b.rounds {
		name, tool := fmt.Sprintf("pipe-%d-%d", mib, round), "gregor"
		producer := exec.Command(b.gregor, "produce", name, "-b", b.address)
		consumer := exec.Command(b.gregor, "consume", name, "-b", b.address, "--from-beginning", "-n", count)
		if round%4 == 1 || round%4 == 2 { // each tool is first in every other pair
			tool = "kcat"
			producer = exec.Command(b.kcat, "-P", "-t", name, "-b", b.address)
			consumer = exec.Command(b.kcat, "-C", "-t", name, "-b", b.address, "-o", "beginning", "-c", count, "-q")
		}
		if err := b.topics("create", name, "--partitions", strconv.Itoa(b.partitions)); err != nil {
			return nil, err
		}
		var received counter
		producer.Stdin, consumer.Stdout = lines(mib), &received
		for i, process := range []*exec.Cmd{producer, consumer} {
			s, err := timed(process)
			if err != nil {
				return nil, err
			}
			key := tool + []string{" produce", " consume"}[i]
			samples[key] = append(samples[key], s)
		}
		if int(received) != mib<<20 {
			return nil, fmt.Errorf("%s returned %d bytes of %d", tool, received, mib<<20)
		}
		if err := b.topics("delete", name); err != nil {
			return nil, err
		}
	}
	return samples, nil
}

func (b bench) topics(args ...string) error {
	if out, err := exec.Command(b.gregor, append([]string{"topics", "-b", b.address}, args...)...).CombinedOutput(); err != nil {
		return fmt.Errorf("gregor topics %s: %w: %s", args[0], err, out)
	}
	return nil
}

// lines returns the given number of MiB, in lines of lineSize bytes including the line feed.
func lines(mib int) io.Reader {
	block := bytes.Repeat(append(bytes.Repeat([]byte("x"), lineSize-1), '\n'), 1<<20/lineSize)
	readers := make([]io.Reader, mib)
	for i := range readers {
		readers[i] = bytes.NewReader(block)
	}
	return io.MultiReader(readers...)
}

// A counter counts the bytes that are written to it.
type counter int

func (c *counter) Write(p []byte) (int, error) {
	*c += counter(len(p))
	return len(p), nil
}

func timed(process *exec.Cmd) (sample, error) {
	process.Stderr = os.Stderr
	start := time.Now()
	if err := process.Run(); err != nil {
		return sample{}, fmt.Errorf("%v: %w", process, err)
	}
	state := process.ProcessState
	peak := float64(state.SysUsage().(*syscall.Rusage).Maxrss) / 1024
	if runtime.GOOS == "darwin" { // bytes instead of KiB
		peak /= 1024
	}
	return sample{time.Since(start), state.UserTime() + state.SystemTime(), peak}, nil
}

func median(list []sample) sample {
	var elapsed, cpu []time.Duration
	var peak []float64
	for _, s := range list {
		elapsed, cpu, peak = append(elapsed, s.elapsed), append(cpu, s.cpu), append(peak, s.peakMiB)
	}
	slices.Sort(elapsed)
	slices.Sort(cpu)
	slices.Sort(peak)
	return sample{elapsed[len(list)/2], cpu[len(list)/2], peak[len(list)/2]}
}
