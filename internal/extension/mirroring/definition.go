package mirroring

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/gregor-kafka/gregor/internal/support/lazy"
)

// A Definition says what a mirror copies, and from where.
type Definition struct {
	Bootstrap []string `json:"bootstrap"` // of the source, as host:port

	// Backup is the ID of the backup that a restore reads. Such a mirror has no source cluster; see RestoredTopic.
	Backup string `json:"backup,omitempty"`

	// Properties are the client properties for the source: security.protocol, ssl.* and sasl.*. A secret is a reference to a
	// file on the brokers.
	Properties map[string]string `json:"properties,omitempty"`

	// These regular expressions must match a whole name.
	Topics  string `json:"topics"`
	Exclude string `json:"exclude,omitempty"` // topics
	Groups  string `json:"groups,omitempty"`  // empty for all groups

	ACLs   bool `json:"acls,omitempty"`
	Quotas bool `json:"quotas,omitempty"`

	// AllowWiderAccess lets the mirror copy topics that have more readers on this cluster than at the source.
	AllowWiderAccess bool `json:"allowWiderAccess,omitempty"`

	// Without lists what this cluster lacks on purpose, so that the mirror is ready anyway: WithoutUsers, WithoutACLs,
	// WithoutSchemas, or WithoutUser and a name.
	Without []string `json:"without,omitempty"`

	// LocalRetention applies each topic's retention to the copy, even to records that the source still has.
	LocalRetention bool `json:"localRetention,omitempty"`

	// DelayMs is how long a copy keeps what the source has deleted. A request without it keeps the stored value, or gives a new
	// mirror DefaultDelay. It is nil in a mirror of an earlier release; see mirrorstate.Policy.
	DelayMs *int64 `json:"delayMs,omitempty"`
	// Failback lets the commands that create and alter the mirror take over local topics that have the topic IDs of the source's.
	Failback bool `json:"failback,omitempty"`

	ReplicationFactor int16 `json:"replicationFactor,omitempty"` // 0 for the cluster's default
	BytesPerSecond    int64 `json:"bytesPerSecond,omitempty"`    // for each broker; 0 for no limit
	MemoryBytes       int64 `json:"memoryBytes,omitempty"`       // for fetch responses on each broker; 0 for DefaultMemoryBytes
}

// The items of Definition.Without.
const (
	WithoutUsers   = "users"
	WithoutACLs    = "acls"
	WithoutSchemas = "schemas"
	WithoutUser    = "user:" // with its password and its ACLs
)

// Waives reports whether Without has an item.
func (d Definition) Waives(item string) bool { return slices.Contains(d.Without, item) }

func checkWithout(item string) error {
	name, isUser := strings.CutPrefix(item, WithoutUser)
	if isUser && name != "" || slices.Contains([]string{WithoutUsers, WithoutACLs, WithoutSchemas}, item) {
		return nil
	}
	return fmt.Errorf("without %.300q: want users, acls, schemas or user:NAME", item)
}

// The default and the lowest value of Definition.MemoryBytes.
const (
	DefaultMemoryBytes = 64 << 20
	MemoryBytesMin     = 1 << 20
)

// The default and the highest value of Definition.Delay.
const (
	DefaultDelay = 24 * time.Hour
	delayMax     = 100 * 365 * 24 * time.Hour
)

// Delay returns DelayMs, or the default.
func (d Definition) Delay() time.Duration {
	if d.DelayMs == nil {
		return DefaultDelay
	}
	return time.Duration(*d.DelayMs) * time.Millisecond
}

var validName = lazy.Regexp(`^[a-zA-Z0-9][a-zA-Z0-9._-]{0,63}$`)

// CheckName returns an error unless name can be the name of a mirror.
func CheckName(name string) error {
	if !validName().MatchString(name) {
		return fmt.Errorf("mirror name %.80q: want 1 to 64 letters, digits, dots, underscores or hyphens, starting with a letter or digit", name)
	}
	return nil
}

// Check returns an error for an invalid field. It does not examine Properties.
func (d *Definition) Check() error {
	switch {
	case d.Backup != "" && (len(d.Bootstrap) > 0 || d.Topics != "" || d.LocalRetention || d.Failback || d.ACLs || d.Quotas):
		return errors.New("the mirror of a restore has only a backup and a replication factor")
	case d.Backup == "" && len(d.Bootstrap) == 0:
		return errors.New("the source has no address")
	case d.Backup == "" && d.Topics == "":
		return errors.New("the pattern of topics is empty; use .* for all topics")
	case d.ReplicationFactor < 0:
		return fmt.Errorf("replication factor %d: want at least 1", d.ReplicationFactor)
	case d.DelayMs != nil && (*d.DelayMs < 0 || *d.DelayMs > delayMax.Milliseconds()):
		return fmt.Errorf("delay of %d ms: want 0 to 100 years", *d.DelayMs)
	case d.BytesPerSecond < 0:
		return fmt.Errorf("bandwidth limit %d: want a positive number of bytes per second", d.BytesPerSecond)
	case d.MemoryBytes != 0 && d.MemoryBytes < MemoryBytesMin:
		return fmt.Errorf("memory limit %d: want at least %d bytes", d.MemoryBytes, MemoryBytesMin)
	}
	for _, item := range d.Without {
		if err := checkWithout(item); err != nil {
			return err
		}
	}
	for _, address := range d.Bootstrap {
		host, port, err := net.SplitHostPort(address)
		if err != nil || host == "" || port == "" {
			return fmt.Errorf("address %.300q of the source: want HOST:PORT", address)
		}
	}
	_, err := d.Selection()
	return err
}

// Origin returns the addresses of the source, or the backup.
func (d Definition) Origin() string { return cmp.Or(d.Backup, strings.Join(d.Bootstrap, ",")) }

// A Selection holds the compiled patterns of a Definition.
type Selection struct{ topics, exclude, groups *regexp.Regexp }

// Selection compiles the patterns.
func (d *Definition) Selection() (Selection, error) {
	topics, errTopics := Pattern(d.Topics)
	exclude, errExclude := Pattern(d.Exclude)
	groups, errGroups := Pattern(cmp.Or(d.Groups, "(?s).*"))
	return Selection{topics, exclude, groups}, cmp.Or(errTopics, errExclude, errGroups)
}

// Topic reports whether the patterns select a topic.
func (s Selection) Topic(name string) bool {
	return s.topics.MatchString(name) && !s.exclude.MatchString(name)
}

// Mentions reports whether the pattern of topics contains a word.
func (s Selection) Mentions(word string) bool { return strings.Contains(s.topics.String(), word) }

// Group reports whether the patterns select a group.
func (s Selection) Group(name string) bool { return s.groups.MatchString(name) }

// Pattern compiles a regular expression that must match a whole name.
func Pattern(expression string) (*regexp.Regexp, error) {
	_, err := regexp.Compile(expression) // the error then quotes only the user's text
	if err != nil {
		return nil, fmt.Errorf("pattern %.200q: %w", expression, err)
	}
	return regexp.Compile(`^(?:` + expression + `)$`)
}
