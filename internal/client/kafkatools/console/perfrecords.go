package console

import (
	"cmp"
	"errors"
	"io/fs"
	"math/rand/v2"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/client/kafkatools/tool"
	"github.com/gregor-kafka/gregor/internal/support/textfile"
)

// A recordSource creates the records of kafka-producer-perf-test.
type recordSource struct {
	topic      string
	random     *rand.Rand
	size       int      // of random values, or 0
	payloads   [][]byte // of --payload-file
	keys       int64    // 0 for null keys
	randomKeys bool
}

func (o *producerPerfOptions) newSource(env *tool.Env) (_ *recordSource, err error) {
	s := &recordSource{
		topic: o.topic.Value(), random: rand.New(rand.NewPCG(uint64(o.seed.Int(0)), 0)), size: int(o.recordSize.Int(0)),
		keys: o.keyRange.Int(0), randomKeys: o.keyDistribution.Value() == "random",
	}
	if o.payloadFile.Given() {
		s.payloads, err = readPayloads(env, o.payloadFile.Value(), cmp.Or(o.delimiter.Value(), `\n`))
	} else if o.delimiter.Given() {
		env.Log("WARN", "--payload-delimiter has no effect without --payload-file")
	}
	return s, err
}

// readPayloads splits a file as java.util.Scanner does, which finds no value before a leading or after a trailing delimiter.
func readPayloads(env *tool.Env, file, delimiter string) (payloads [][]byte, _ error) {
	path, err := filepath.Abs(file)
	if err != nil {
		return nil, err
	}
	env.Println("Reading payloads from: " + path)
	text, err := textfile.ReadFile(file)
	if errors.Is(err, fs.ErrNotExist) || err == nil && len(text) == 0 {
		return nil, tool.IllegalArgument("File does not exist or empty file provided.")
	} else if err != nil {
		return nil, err
	}
	re, err := regexp.Compile(delimiter)
	if err != nil {
		return nil, patternError(err)
	}
	values := re.Split(string(text), -1)
	for i, value := range values {
		if value != "" || i > 0 && i < len(values)-1 {
			payloads = append(payloads, []byte(value))
		}
	}
	env.Printf("Number of records read: %d\n", len(payloads))
	if len(payloads) == 0 {
		return nil, tool.IllegalArgument("No payload file, record size or payload-monotonic option provided.")
	}
	return payloads, nil
}

// sizeMax returns an upper limit for the size of a batch with one record.
func (s *recordSource) sizeMax() int {
	const digitsMax = 19
	var keySize int
	if s.keys > 0 {
		keySize = len(strconv.FormatInt(s.keys-1, 10))
	}
	valueSize := cmp.Or(s.size, digitsMax)
	for _, payload := range s.payloads {
		valueSize = max(valueSize, len(payload))
	}
	return batchSizeOf(keySize, valueSize, nil)
}

func (s *recordSource) record(index int64) *kgo.Record {
	r := &kgo.Record{Topic: s.topic}
	switch {
	case s.payloads != nil:
		r.Value = s.payloads[s.random.IntN(len(s.payloads))]
	case s.size > 0:
		r.Value = s.letters()
	default:
		r.Value = strconv.AppendInt(nil, index, 10)
	}
	if s.randomKeys {
		index = s.random.Int64N(s.keys)
	}
	if s.keys > 0 {
		r.Key = strconv.AppendInt(nil, index%s.keys, 10)
	}
	return r
}

// letters returns random capital letters, which compress as well as the values of Kafka's tool.
func (s *recordSource) letters() []byte {
	const perNumber = 10 // 26^10 is far below 2^64, so the letters are evenly distributed
	value := make([]byte, s.size)
	for chunk := range slices.Chunk(value, perNumber) {
		n := s.random.Uint64()
		for i := range chunk {
			chunk[i], n = 'A'+byte(n%26), n/26
		}
	}
	return value
}
