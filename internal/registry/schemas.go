package registry

import (
	"cmp"
	"encoding/json"
	"slices"
	"strconv"
	"strings"

	"github.com/gregor-kafka/gregor/internal/registry/model"
	"github.com/gregor-kafka/gregor/internal/registry/store"
	"github.com/gregor-kafka/gregor/internal/schema"
	"github.com/gregor-kafka/gregor/internal/schema/avro"
	"github.com/gregor-kafka/gregor/internal/schema/jsontree"
	"github.com/gregor-kafka/gregor/internal/schema/protobuf"
)

// This file has the routes below /schemas, and the JSON of a version.

// schemasMax is the longest page of GET /schemas.
const schemasMax = 1000

// text returns a schema in the form that the parameter format selects, and charges its part of the response.
func (c *call) text(v *store.Version) (text string, err error) {
	switch format := c.query.Get("format"); {
	case format == "serialized" && v.Type == schema.Protobuf:
		text, err = c.Compiler.Convert(c.State, v, func(s schema.Compiled) string { return s.(*protobuf.Schema).Serialized() })
	case format == "resolved" && v.Type == schema.Avro:
		if !c.MayReadReferences(v) {
			return "", model.Errorf(model.Forbidden, "This schema cannot be resolved, because an ACL denies Describe on the topic of a subject that it refers to.")
		}
		text, err = c.Compiler.Convert(c.State, v, func(s schema.Compiled) string { return s.(*avro.Schema).Resolved() })
	case v.Type == schema.Protobuf && !c.flag("asStored") && protobuf.MayNeedRepair(v.Text):
		// An invalid text is served as it is. If the request has run out of memory or time, chargeResponse fails.
		repaired, _ := c.Compiler.Convert(c.State, v, func(s schema.Compiled) string { return s.(*protobuf.Schema).Repaired() })
		text = cmp.Or(repaired, v.Text)
	default:
		text = v.Text
	}
	if err != nil {
		return "", model.Errorf(model.InvalidSchema, "The schema with the ID %d cannot be converted, because it is invalid: %.2000v", v.ID, err)
	}
	return text, c.chargeResponse(len(v.Subject) + len(text) + len(v.Metadata) + len(v.RuleSet) + itemSize*len(v.References))
}

// appendEntry appends a version as a JSON object.
func (c *call) appendEntry(b []byte, v *store.Version, withID bool) ([]byte, error) {
	text, err := c.text(v)
	if err != nil {
		return nil, err
	}
	b = jsontree.AppendString(append(slices.Grow(b, len(text)*5/4+256), `{"subject":`...), v.Subject)
	b = strconv.AppendInt(append(b, `,"version":`...), int64(v.Number), 10)
	if withID {
		b = strconv.AppendInt(append(b, `,"id":`...), int64(v.ID), 10)
	}
	content := v.Content
	if c.query.Get("referenceFormat") == "qualified" {
		content = withQualifiedReferences(v)
	}
	b = content.AppendMembers(append(v.GUID.Append(append(b, `,"guid":"`...)), `",`...), text)
	b = strconv.AppendInt(append(b, `,"ts":`...), v.Timestamp, 10)
	return append(strconv.AppendBool(append(b, `,"deleted":`...), v.Deleted), '}'), nil
}

// withQualifiedReferences returns the content of a version with its context in the subject of each reference.
func withQualifiedReferences(v *store.Version) store.Content {
	content := v.Content
	content.References = slices.Clone(content.References)
	for i, r := range content.References {
		content.References[i].Subject = store.Qualify(store.ContextOf(v.Subject), r.Subject)
	}
	return content
}

func (c *call) entry(v *store.Version, err error) ([]byte, error) {
	if err != nil {
		return nil, err
	}
	if !c.MayReadAny(v) { // a lookup in a subject of which the client may see only the imported versions
		return nil, model.Errorf(model.SchemaNotFound, "Schema not found")
	}
	return c.appendEntry(nil, v, true)
}

// holders returns the versions with the ID in the path, and the subject that the query names.
func (c *call) holders() (_ []*store.Version, subject string, _ error) {
	id, err := strconv.ParseInt(c.id, 10, 32)
	if err != nil {
		return nil, "", model.Errorf(model.SchemaNotFound, "Schema %.100s not found", c.id)
	}
	subject = c.Resolve(store.Qualify(c.context, c.query.Get("subject")))
	holders, err := c.Holders(int32(id), subject)
	return holders, subject, err
}

func (c *call) schemaByID() ([]byte, error) {
	holders, subject, err := c.holders()
	if err != nil {
		return nil, err
	}
	v := model.Best(holders, subject)
	if !c.query.Has("format") && !c.flag("asStored") && !c.query.Has("referenceFormat") && !c.flag("fetchMaxId") && len(v.Text) <= largeMessage {
		return c.cachedEntry(v)
	}
	b, err := c.appendEntry(nil, v, false)
	if err == nil && c.flag("fetchMaxId") {
		b = append(strconv.AppendInt(append(b[:len(b)-1], `,"maxId":`...), int64(c.HighestID(store.ContextOf(holders[0].Subject))), 10), '}')
	}
	return b, err
}

// cachedEntry returns the JSON of a version without its ID, which the caller must not modify. Escaping the text costs more than the
// rest of a request.
func (c *call) cachedEntry(v *store.Version) ([]byte, error) {
	cached, err := c.Compiler.Cached(v, func() (any, error) { return c.appendEntry(nil, v, false) })
	body, _ := cached.([]byte)
	return body, err
}

func (c *call) textByID() ([]byte, error) {
	holders, _, err := c.holders()
	if err != nil {
		return nil, err
	}
	text, err := c.text(holders[0])
	return []byte(text), err
}

// shownHolders is holders without the soft-deleted versions, unless the query asks for them.
func (c *call) shownHolders() ([]*store.Version, error) {
	holders, _, err := c.holders()
	return slices.DeleteFunc(slices.Clone(holders), func(v *store.Version) bool { return v.Deleted && !c.flag("deleted") }), err
}

func (c *call) subjectsOfID() ([]byte, error) {
	holders, err := c.shownHolders()
	if err != nil {
		return nil, err
	}
	var subjects []string
	for _, v := range holders {
		subjects = append(subjects, v.Subject)
	}
	slices.Sort(subjects)
	return list(c, slices.Compact(subjects), itself)
}

func (c *call) versionsOfID() ([]byte, error) {
	holders, err := c.shownHolders()
	if err != nil {
		return nil, err
	}
	return list(c, holders, func(v *store.Version) map[string]any {
		return map[string]any{"subject": v.Subject, "version": v.Number}
	})
}

func (c *call) schemaByGUID() ([]byte, error) {
	holders, err := c.HoldersOfGUID(c.id)
	if err != nil {
		return nil, err
	}
	text, err := c.text(holders[0])
	content := withQualifiedReferences(holders[0]) // the client does not learn the context otherwise
	return append(content.AppendMembers([]byte(`{"guid":"`+holders[0].GUID.String()+`",`), text), '}'), err
}

func (c *call) idsOfGUID() ([]byte, error) {
	holders, err := c.HoldersOfGUID(c.id)
	if err != nil {
		return nil, err
	}
	holders = slices.CompactFunc(holders, func(a, b *store.Version) bool { return a.Schema == b.Schema })
	return list(c, holders, func(v *store.Version) map[string]any {
		return map[string]any{"context": store.ContextOf(v.Subject), "id": v.ID}
	})
}

// subjectPrefix returns the prefix of a listing. Without one, it covers all contexts, unless the path names one.
func (c *call) subjectPrefix() string {
	prefix := c.query.Get("subjectPrefix")
	if c.context == store.DefaultContext && !c.query.Has("subjectPrefix") {
		return ":*:"
	}
	if strings.HasPrefix(prefix, ":*:") {
		return prefix
	}
	return store.Qualify(c.context, prefix)
}

func (c *call) listSchemas() ([]byte, error) {
	var all []*store.Version
	for _, subject := range c.Subjects(c.subjectPrefix(), model.All) {
		versions, _ := c.Versions(subject, c.visibility()) // a subject may have none of those
		if c.flag("latestOnly") {
			versions = versions[max(len(versions)-1, 0):]
		}
		all = append(all, versions...)
	}
	all = page(c, all)
	parts, size := [][]byte{{'['}}, 0 // a growing buffer would leave several times its size as garbage
	for i, v := range all[:min(len(all), schemasMax)] {
		if i > 0 {
			parts = append(parts, []byte{','})
		}
		entry, err := c.appendEntry(nil, v, true)
		if err != nil {
			return nil, err
		}
		parts, size = append(parts, entry), size+len(entry)
		if size > responseMax {
			return nil, model.Errorf(model.TooLarge, "The response would have more than %d bytes; use the parameters offset and limit.", responseMax)
		}
	}
	return slices.Concat(append(parts, []byte{']'})...), nil
}

func (c *call) clusterID() ([]byte, error) {
	clusters := map[string]string{"kafka-cluster": c.service.node.ClusterID, "schema-registry-cluster": "schema-registry"}
	return json.Marshal(map[string]any{"scope": map[string]any{"path": []string{}, "clusters": clusters}})
}
