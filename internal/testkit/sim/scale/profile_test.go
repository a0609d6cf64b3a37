package scale

import (
	"bytes"
	"compress/gzip"
	"io"
	"iter"
	"runtime/pprof"
	"strconv"
	"testing"
	"time"

	"google.golang.org/protobuf/encoding/protowire"
)

// A profiler takes CPU profiles for a bubble. It runs outside of it, because its reader would stop virtual time.
type profiler struct {
	calls   chan func() error
	results chan error
}

func startProfiler(t *testing.T) *profiler {
	p := &profiler{make(chan func() error), make(chan error)}
	go func() {
		for call := range p.calls {
			p.results <- call()
		}
	}()
	t.Cleanup(func() { close(p.calls) })
	return p
}

// profile returns the CPU profile of the process while work runs.
func (p *profiler) profile(work func()) ([]byte, error) {
	var out bytes.Buffer
	p.calls <- func() error { return pprof.StartCPUProfile(&out) }
	err := <-p.results
	if err != nil {
		return nil, err
	}
	work()
	p.calls <- func() error {
		pprof.StopCPUProfile()
		return nil
	}
	err = <-p.results
	return out.Bytes(), err
}

// Field numbers of pprof's profile.proto.
const (
	profileSample, profileStrings = 2, 6
	sampleValue, sampleLabel      = 2, 3
	labelText                     = 2
)

// cpuByNode sums the samples of a profile by their only label.
func cpuByNode(compressed []byte) (map[int]time.Duration, error) {
	r, err := gzip.NewReader(bytes.NewReader(compressed))
	if err != nil {
		return nil, err
	}
	profile, err := io.ReadAll(r)
	if err != nil {
		return nil, err
	}
	var texts []string
	for text := range fields(profile, profileStrings) {
		texts = append(texts, string(text))
	}
	sums := map[int]time.Duration{}
	for sample := range fields(profile, profileSample) {
		for label := range fields(sample, sampleLabel) {
			id, err := strconv.Atoi(texts[lastNumber(label, labelText)])
			if err != nil {
				return nil, err
			}
			sums[id] += time.Duration(lastNumber(sample, sampleValue)) // the count comes before the nanoseconds
		}
	}
	return sums, nil
}

// fields yields the values of one field of a valid Protobuf message.
func fields(message []byte, wanted protowire.Number) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for len(message) > 0 {
			number, kind, size := protowire.ConsumeField(message)
			value := message[protowire.SizeTag(number):size]
			if kind == protowire.BytesType {
				value, _ = protowire.ConsumeBytes(value)
			}
			if number == wanted && !yield(value) {
				return
			}
			message = message[size:]
		}
	}
}

func lastNumber(message []byte, field protowire.Number) (n uint64) {
	for value := range fields(message, field) {
		n, _ = protowire.ConsumeVarint(value)
	}
	return n
}
