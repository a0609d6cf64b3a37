package console

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/client/kafkatools/jopt"
	"github.com/gregor-kafka/gregor/internal/client/kafkatools/tool"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/support/human"
	"github.com/gregor-kafka/gregor/internal/support/textfile"
)

// settings are the properties of a client, a reader or a formatter. The getters record the first invalid value in err.
type settings struct {
	values map[string]string
	read   map[string]bool   // the keys that a getter was called for
	places map[string]string // the places of the keys that a message must not quote
	err    error
}

// loadSettings reads the properties file that an option names, if the option is present.
func loadSettings(file *jopt.Option) (*settings, error) {
	return readSettings(file.Value(), file.Has())
}

func readSettings(file string, given bool) (*settings, error) {
	s := &settings{values: map[string]string{}, read: map[string]bool{}, places: map[string]string{}}
	if !given {
		return s, nil
	}
	text, err := textfile.ReadProperties(file)
	if err != nil {
		return nil, err
	}
	for p, err := range config.ParseProperties(string(text)) {
		if err != nil {
			return nil, tool.IllegalArgument("%s: %v", file, err)
		}
		s.values[p.Key] = p.Value
		if config.MayBeFragment(p) {
			s.places[p.Key] = fmt.Sprintf("line %d of %s", p.Line, file)
		}
	}
	return s, nil
}

// add applies arguments of the form key=value.
func (s *settings) add(arguments []string) {
	for _, argument := range arguments {
		key, value, _ := strings.Cut(argument, "=")
		s.values[key] = value
	}
}

// override sets key if the option is present.
func (s *settings) override(key string, o *jopt.Option) {
	if o.Has() {
		s.values[key] = o.Value()
	}
}

func (s *settings) has(key string) bool {
	_, ok := s.values[key]
	return ok
}

// text returns a value as it was written.
func (s *settings) text(key, otherwise string) string {
	if s.read != nil {
		s.read[key] = true
	}
	if value, ok := s.values[key]; ok {
		return value
	}
	return otherwise
}

// word returns a value without surrounding spaces.
func (s *settings) word(key, otherwise string) string {
	return strings.TrimSpace(s.text(key, otherwise))
}

// flag reads a switch of a reader or formatter, for which every value but "true" is false.
func (s *settings) flag(key string, otherwise bool) bool {
	return strings.EqualFold(s.word(key, strconv.FormatBool(otherwise)), "true")
}

func (s *settings) fail(err error) { s.err = cmp.Or(s.err, err) }

func (s *settings) invalid(key, reason string) {
	s.fail(tool.Throw(tool.ConfigException, "Invalid value %s for configuration %s: %s", s.word(key, ""), key, reason))
}

func (s *settings) boolean(key string, otherwise bool) bool {
	if !s.flag(key, true) && !strings.EqualFold(s.word(key, ""), "false") {
		s.invalid(key, "Expected value to be either true or false")
	}
	return s.flag(key, otherwise)
}

func (s *settings) oneOf(key, otherwise string, choices ...string) string {
	if value := s.word(key, otherwise); slices.Contains(choices, value) {
		return value
	}
	s.invalid(key, "String must be one of: "+strings.Join(choices, ", "))
	return otherwise
}

func (s *settings) number(key, kind string, bits int, otherwise, least int64) int64 {
	n, err := strconv.ParseInt(s.word(key, strconv.FormatInt(otherwise, 10)), 10, bits)
	switch {
	case err != nil:
		s.invalid(key, "Not a number of type "+kind)
	case n < least:
		s.invalid(key, "Value must be at least "+strconv.FormatInt(least, 10))
	default:
		return n
	}
	return otherwise
}

func (s *settings) integer(key string, otherwise, least int64) int {
	return int(s.number(key, "INT", 32, otherwise, least))
}

func (s *settings) long(key string, otherwise int64) int64 {
	return s.number(key, "LONG", 64, otherwise, 0)
}

// millis reads a duration of type INT, and longMillis one of type LONG. Both limit it to what the protocol can express.
func (s *settings) millis(key string, otherwise int64) time.Duration {
	return time.Duration(s.integer(key, otherwise, 0)) * time.Millisecond
}

func (s *settings) longMillis(key string, otherwise int64) time.Duration {
	return time.Duration(min(s.long(key, otherwise), math.MaxInt32)) * time.Millisecond
}

// reject fails if key is set, because its value would name Java code or select behavior that gregor's tool lacks.
func (s *settings) reject(key, advice string) {
	if s.word(key, "") != "" {
		s.fail(&unsupportedError{key + "=" + s.word(key, ""), advice})
	}
}

// warnUnread names the client properties that neither a getter nor tool.Connect has read, because a measurement that ignores
// a setting would mislead.
func (s *settings) warnUnread(env *tool.Env) {
	connection := regexp.MustCompile(`^(bootstrap\.servers$|(ssl|sasl|security|config\.providers)\b)`)
	unread := slices.DeleteFunc(slices.Sorted(maps.Keys(s.values)), func(key string) bool { return s.read[key] || connection.MatchString(key) })
	for i, key := range unread {
		unread[i] = cmp.Or(s.places[key], key)
	}
	if len(unread) > 0 {
		env.Log("WARN", "These properties have no effect in gregor's tool: %s", human.Printable(strings.Join(unread, ", ")))
	}
}

// clientOptions converts the properties that producers and consumers share.
func (s *settings) clientOptions(log *logger, clientID string) []kgo.Opt {
	s.reject("interceptor.classes", "it cannot load Java classes; remove the property")
	backoff := s.longMillis("retry.backoff.ms", 100)
	backoffMax := max(s.longMillis("retry.backoff.max.ms", 1000), backoff)
	return []kgo.Opt{
		kgo.ClientID(s.word("client.id", clientID)),
		kgo.MetadataMaxAge(min(max(s.longMillis("metadata.max.age.ms", 300_000), 100*time.Millisecond), time.Hour)),
		kgo.RetryBackoffFn(func(tries int) time.Duration { return min(backoff<<min(max(tries-1, 0), 10), backoffMax) }),
		kgo.WithHooks(connectHook{log, s.integer("send.buffer.bytes", -1, -1), s.integer("receive.buffer.bytes", -1, -1)}),
	}
}

// fetchOptions converts the properties that both consumers apply to fetch requests. wait is the default of
// fetch.max.wait.ms.
func (s *settings) fetchOptions(wait int64) []kgo.Opt {
	opts := []kgo.Opt{
		kgo.FetchMinBytes(int32(s.integer("fetch.min.bytes", 1, 0))),
		kgo.FetchMaxBytes(int32(min(s.integer("fetch.max.bytes", 50<<20, 0), 1<<30))), kgo.BrokerMaxReadBytes(1 << 30),
		kgo.FetchMaxPartitionBytes(int32(s.integer("max.partition.fetch.bytes", 1<<20, 0))),
		kgo.FetchMaxWait(max(s.millis("fetch.max.wait.ms", wait), 10*time.Millisecond)),
		kgo.Rack(s.word("client.rack", "")),
	}
	if !s.boolean("check.crcs", true) {
		opts = append(opts, kgo.DisableFetchCRCValidation())
	}
	return opts
}
