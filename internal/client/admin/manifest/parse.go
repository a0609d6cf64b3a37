package manifest

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/security/scram"
	"github.com/gregor-kafka/gregor/internal/support/security"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// A Source is the text of a manifest, with the places that its passwords and schemas come from.
type Source struct {
	Name string // the path, to which those of other files are relative
	Text []byte

	ReadPassword func(path string) (string, error)
	ReadFile     func(path string) ([]byte, error)
	Getenv       func(name string) string
}

// Parse reads a manifest. Its error lists the mistakes with their lines.
func Parse(s Source) (*File, error) {
	p := &parser{mistakes: mistakes{file: s.Name}, source: s, file: &File{name: s.Name, sections: map[Kind]int{}}}
	if root := p.document(); root != nil {
		p.sections(entry{"the file", root.Line, root})
	}
	if len(p.file.sections) == 0 && len(p.list) == 0 {
		p.addf(1, "the file has none of the sections %v", append(Sections(), Schemas))
	}
	if err := p.err(); err != nil {
		return nil, err
	}
	return p.file, nil
}

type parser struct {
	reader
	source Source
	file   *File
}

// document returns the root of the only document, or nil.
func (p *parser) document() *yaml.Node {
	decoder := yaml.NewDecoder(bytes.NewReader(p.source.Text))
	var root *yaml.Node
	for {
		var document yaml.Node
		switch err := decoder.Decode(&document); {
		case errors.Is(err, io.EOF):
			return root
		case err != nil:
			p.syntaxError(err)
			return nil
		case len(document.Content) == 0 || isNull(document.Content[0]):
		case root != nil:
			p.addf(document.Line, "a second YAML document starts here; put everything into one")
			return nil
		default:
			root = resolved(document.Content[0])
		}
	}
}

// syntaxError records an error of the library, which has the line only in its text, and leaves it out on the first line.
func (p *parser) syntaxError(err error) {
	parts := regexp.MustCompile(`(?s)^(?:yaml: )?(?:line (\d+): )?(.*)`).FindStringSubmatch(err.Error())
	line, _ := strconv.Atoi(parts[1])
	p.addf(max(line, 1), "invalid YAML: %s", parts[2])
}

func (p *parser) sections(root entry) {
	each := func(list []entry, parse func(entry)) {
		for _, e := range list {
			parse(e)
		}
	}
	for _, e := range p.entries(root) {
		switch Kind(e.key) {
		case Topics:
			each(p.entries(e), p.topic)
		case Users:
			each(p.entries(e), p.user)
		case ACLs:
			each(p.items(e), p.acl)
		case Quotas:
			each(p.items(e), p.quota)
		case Schemas:
			each(p.entries(e), p.schema)
		default:
			if !strings.HasPrefix(e.key, "x-") { // as in Compose, these keys hold anchors
				p.unknown(e, []string{string(Topics), string(Users), string(ACLs), string(Quotas), string(Schemas)})
			}
			continue
		}
		if !isNull(e.value) { // a template that has produced nothing must not make --prune delete everything
			p.file.sections[Kind(e.key)] = e.line
		}
	}
	p.checkTopicNames()
	p.checkQuotaEntities()
	p.orderSchemas()
}

func (p *parser) topic(e entry) {
	t := topicSpec{name: e.key, line: e.line, configs: map[string]string{}, lines: map[string]int{}}
	if err := topic.ValidateName(t.name); err != nil {
		p.add(e.line, err)
	} else if !isManaged(t.name) {
		p.addf(e.line, "topic %s: the name is reserved for the brokers", t.name)
	}
	for key, field := range p.fields(e, "partitions", "replicas", "configs") {
		switch key {
		case "partitions":
			t.partitions, t.lines[key] = p.number(field, 1, math.MaxInt32), field.line
		case "replicas":
			t.replicas, t.lines[key] = p.number(field, 1, math.MaxInt16), field.line
		case "configs":
			for _, config := range p.entries(field) {
				if admin.IsReplicaThrottle(config.key) {
					p.addf(config.line, "%s is managed by reassignments; use --throttle instead", config.key)
				}
				value, _ := p.joined(config)
				t.configs[config.key] = admin.ExpandUnit(config.key, value)
				t.lines[config.key] = config.line
			}
		}
	}
	p.file.topics = append(p.file.topics, t)
}

// checkTopicNames rejects names that a cluster would accept one by one, but not together.
func (p *parser) checkTopicNames() {
	seen := map[string]*topicSpec{}
	for i := range p.file.topics {
		t := &p.file.topics[i]
		if other := seen[topic.CollisionKey(t.name)]; other != nil {
			p.addf(t.line, "topic %s collides with %s on line %d, because Kafka treats . and _ alike", t.name, other.name, other.line)
		}
		seen[topic.CollisionKey(t.name)] = t
	}
}

func (p *parser) user(e entry) {
	u := userSpec{name: e.key, line: e.line, mechanisms: []scram.Mechanism{scram.SHA256, scram.SHA512}}
	if u.name == "" {
		p.addf(e.line, "a user's name is empty")
	}
	for _, field := range p.entries(e) {
		switch field.key {
		case "password":
			p.addf(field.line, "a password must not be in this file; use passwordFile or passwordEnv")
		case "passwordFile", "passwordEnv":
			if u.hasPassword {
				p.addf(field.line, "user %q has both passwordFile and passwordEnv", u.name)
			}
			u.password, u.hasPassword = p.password(field), true
		case "mechanisms":
			u.mechanisms = p.mechanisms(field)
		case "iterations":
			u.iterations = int32(p.number(field, scram.IterationsMin, scram.IterationsMax))
		default:
			p.unknown(field, []string{"passwordFile", "passwordEnv", "mechanisms", "iterations"})
		}
	}
	p.file.users = append(p.file.users, u)
}

func (p *parser) password(e entry) security.Secret {
	place, ok := p.text(e)
	var password string
	var err error
	switch {
	case !ok:
		return security.Hide("")
	case e.key == "passwordEnv":
		password, place = p.source.Getenv(place), "the variable "+place
	case filepath.IsAbs(place):
		password, err = p.source.ReadPassword(place)
	default:
		place = filepath.Join(filepath.Dir(p.source.Name), place)
		password, err = p.source.ReadPassword(place)
	}
	if err != nil {
		p.add(e.line, err)
	} else if password == "" {
		p.addf(e.line, "%s has no password", place)
	}
	return security.Hide(password)
}

func (p *parser) mechanisms(e entry) (list []scram.Mechanism) {
	text, ok := p.joined(e)
	for name := range strings.SplitSeq(text, ",") {
		m, known := scram.ParseMechanism(strings.ToUpper(strings.TrimSpace(name)))
		if ok && !known {
			p.addf(e.line, "mechanisms: %.100q: want SCRAM-SHA-256 or SCRAM-SHA-512", name)
		}
		list = append(list, m)
	}
	slices.Sort(list)
	return slices.Compact(list)
}

func (p *parser) acl(e entry) {
	before := len(p.list)
	fields := p.fields(e, "user", "operations", "resource", "host", "deny")
	required := func(key string, read func(entry) (string, bool)) (text string) {
		if field, ok := fields[key]; ok {
			text, _ = read(field)
		} else if len(p.list) == before {
			p.addf(e.line, "the ACL has no %s", key)
		}
		return text
	}
	item := ExportedACL{User: required("user", p.text), Resource: required("resource", p.text)}
	item.Operations = strings.Split(required("operations", p.joined), ",")
	if _, ok := fields["host"]; ok {
		if item.Host = required("host", p.text); item.Host == "" {
			p.addf(e.line, `the host is empty; write "*" for all hosts`)
		}
	}
	if field, ok := fields["deny"]; ok {
		item.Deny = p.boolean(field)
	}
	if len(p.list) > before {
		return
	}
	bindings, err := item.bindings()
	if err != nil {
		p.add(e.line, err)
	}
	for _, b := range bindings {
		p.file.acls = append(p.file.acls, aclSpec{b, e.line})
	}
}

// bindings returns the valid binding for each operation.
func (a ExportedACL) bindings() ([]acl.Binding, error) {
	list, err := admin.ParseBindings(a.User, strings.ReplaceAll(strings.Join(a.Operations, ","), " ", ""), a.Resource)
	for i := 0; i < len(list) && err == nil; i++ {
		b := &list[i]
		b.Host, b.Permission = acl.Wildcard, acl.Allow
		if a.Host != "" {
			b.Host = a.Host
		}
		if a.Deny {
			b.Permission = acl.Deny
		}
		err = b.Check()
	}
	if err != nil {
		return nil, err
	}
	return list, nil
}

// entityKeys returns the file's keys for admin.QuotaEntityTypes.
func entityKeys() []string { return []string{"user", "clientId", "ip"} }

func (p *parser) quota(e entry) {
	before := len(p.list)
	q, fields := quotaSpec{line: e.line}, p.fields(e, append(entityKeys(), "limits")...)
	for i, kind := range admin.QuotaEntityTypes() {
		if field, ok := fields[entityKeys()[i]]; ok {
			part := admin.QuotaEntityPart{Type: kind}
			if name, _ := p.text(field); name != admin.DefaultEntity {
				part.Name = &name
			}
			q.entity = append(q.entity, part)
		}
	}
	if field, ok := fields["limits"]; ok {
		for _, limit := range p.entries(field) {
			text, ok := p.text(limit)
			value, err := admin.ParseQuota(limit.key + "=" + text)
			if ok && err != nil {
				p.add(limit.line, err)
			}
			q.limits = append(q.limits, value)
		}
	}
	if len(p.list) == before && (q.entity == nil || q.limits == nil) {
		p.add(e.line, fmt.Errorf("a quota needs limits, and one of %s", strings.Join(entityKeys(), ", ")))
	}
	p.file.quotas = append(p.file.quotas, q)
}

func (p *parser) checkQuotaEntities() {
	lines := map[string]int{}
	for _, q := range p.file.quotas {
		if first, ok := lines[entityID(q.entity)]; ok && q.entity != nil {
			p.addf(q.line, "the quota of %v is already on line %d", q.entity, first)
		}
		lines[entityID(q.entity)] = q.line
	}
}

// entityID is like QuotaEntity.String, but differs for all entities.
func entityID(e admin.QuotaEntity) (id string) {
	for _, part := range e {
		id += part.Type + ":"
		if part.Name != nil {
			id += strconv.Quote(*part.Name)
		}
	}
	return id
}
