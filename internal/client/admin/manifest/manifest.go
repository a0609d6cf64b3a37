// Package manifest implements gregor apply and gregor export: a YAML file that lists the topics, users, ACLs, quotas
// and schemas that a cluster should have.
//
// Parse checks the file alone. NewPlan compares it with a cluster, and has the cluster validate each change. Only then does
// Plan.Apply change anything, so a mistake in the file changes nothing.
package manifest

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/security/scram"
	"github.com/gregor-kafka/gregor/internal/support/probetopic"
	"github.com/gregor-kafka/gregor/internal/support/security"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// A Kind is a part of a cluster's state. Each kind except Configs is a section of the file.
type Kind string

// The kinds.
const (
	Topics  Kind = "topics"
	Configs Kind = "configs" // of the topics in the file
	Users   Kind = "users"
	ACLs    Kind = "acls"
	Quotas  Kind = "quotas"
	Schemas Kind = "schemas" // of the built-in registry; never exported or pruned
)

// Sections returns the sections of a file that can be exported and pruned.
func Sections() []Kind { return []Kind{Topics, Users, ACLs, Quotas} }

// ParseKinds parses names from a list of kinds. The name "all" stands for the whole list.
func ParseKinds(names []string, from []Kind) (kinds []Kind, _ error) {
	for _, name := range names {
		switch kind := Kind(strings.ToLower(strings.TrimSpace(name))); {
		case kind == "all":
			kinds = append(kinds, from...)
		case slices.Contains(from, kind):
			kinds = append(kinds, kind)
		default:
			return nil, fmt.Errorf("%q: want all, or some of %v", name, from)
		}
	}
	return kinds, nil
}

func (k Kind) section() Kind {
	if k == Configs {
		return Topics
	}
	return k
}

// A File is a valid manifest.
type File struct {
	name     string
	sections map[Kind]int // the line of each section that the file has
	topics   []topicSpec
	users    []userSpec
	acls     []aclSpec
	quotas   []quotaSpec
	schemas  []schemaSpec // each after those that it refers to
}

type topicSpec struct {
	name                 string
	line                 int
	partitions, replicas int // 0 if the file leaves them to the broker
	configs              map[string]string
	lines                map[string]int // of "partitions", "replicas" and each config
}

type userSpec struct {
	name        string
	line        int
	password    security.Secret
	hasPassword bool
	mechanisms  []scram.Mechanism
	iterations  int32 // 0 keeps those of an existing credential
}

type aclSpec struct {
	acl.Binding
	line int
}

type quotaSpec struct {
	entity admin.QuotaEntity // in the order of admin.QuotaEntityTypes
	line   int
	limits []admin.QuotaValue
}

// isManaged reports whether a file may list a topic. The others belong to the brokers or to a health probe.
func isManaged(name string) bool {
	return !topic.IsClusterState(name) && !strings.HasPrefix(name, probetopic.Prefix)
}

// isPrunable reports whether a topic is deleted if the file does not list it. By convention, names that start with two
// underscores hold the state of some program, which the file's author may not know of.
func isPrunable(name string) bool { return !strings.HasPrefix(name, "__") && topic.IsRegular(name) }

// mistakesMax limits the mistakes that one error lists.
const mistakesMax = 20

// mistakes collects errors with the lines of a file that cause them.
type mistakes struct {
	file string
	list []mistake
}

type mistake struct {
	line int
	err  error
}

func (m *mistakes) add(line int, err error) { m.list = append(m.list, mistake{line, err}) }

func (m *mistakes) addf(line int, format string, args ...any) {
	m.add(line, fmt.Errorf(format, args...))
}

// full reports whether further mistakes would not be listed.
func (m *mistakes) full() bool { return len(m.list) > mistakesMax }

// err returns the mistakes in the order of their lines, or nil.
func (m *mistakes) err() error {
	if len(m.list) == 0 {
		return nil
	}
	slices.SortStableFunc(m.list, func(a, b mistake) int { return cmp.Compare(a.line, b.line) })
	var errs []error
	for _, found := range m.list[:min(len(m.list), mistakesMax)] {
		errs = append(errs, fmt.Errorf("%s:%d: %w", m.file, found.line, found.err))
	}
	if m.full() {
		errs = append(errs, errors.New("the file has further mistakes"))
	}
	return errors.Join(append(errs, errors.New("nothing was changed"))...)
}
