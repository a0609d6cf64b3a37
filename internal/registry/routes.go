package registry

import (
	"cmp"
	"encoding/json"
	"net/url"
	"strconv"
	"strings"

	"github.com/gregor-kafka/gregor/internal/buildinfo"
	"github.com/gregor-kafka/gregor/internal/registry/model"
	"github.com/gregor-kafka/gregor/internal/registry/store"
	"github.com/gregor-kafka/gregor/internal/security/acl"
)

// A route is one operation of the API.
type route struct {
	method, pattern string
	needs           acl.Operation // on the subject's topic, or on the cluster if there is no subject; see call.authorize
	flags           flags
	handle          func(*call) ([]byte, error) // nil bytes mean "no content"

	segments []string
}

type flags uint8

const (
	writes     flags = 1 << iota // the leader executes it
	readsFirst                   // the handler is first called without a change, and returns errNeedsWrite if it needs one
	timeless                     // a successful result does not depend on recent writes
	endsLoss                     // it is allowed while the topic has lost schemas
	ofAlias                      // it applies to the subject itself, even if that is an alias
)

// anyone marks a route whose handler shows only what the client may see.
const anyone acl.Operation = 0

var routes = withSegments([]route{
	{method: "GET", pattern: "/schemas/ids/{id}", flags: timeless, handle: (*call).schemaByID},
	{method: "GET", pattern: "/schemas/ids/{id}/schema", flags: timeless, handle: (*call).textByID},
	{method: "GET", pattern: "/schemas/ids/{id}/subjects", handle: (*call).subjectsOfID},
	{method: "GET", pattern: "/schemas/ids/{id}/versions", handle: (*call).versionsOfID},
	{method: "GET", pattern: "/schemas/guids/{id}", flags: timeless, handle: (*call).schemaByGUID},
	{method: "GET", pattern: "/schemas/guids/{id}/ids", handle: (*call).idsOfGUID},
	{method: "GET", pattern: "/schemas/types", flags: timeless, handle: constant(`["JSON","PROTOBUF","AVRO"]`)},
	{method: "GET", pattern: "/schemas", handle: (*call).listSchemas},

	{method: "GET", pattern: "/subjects", handle: (*call).listSubjects},
	{method: "POST", pattern: "/subjects/{subject}", needs: acl.Describe, handle: (*call).lookup},
	{method: "DELETE", pattern: "/subjects/{subject}", needs: acl.Delete, flags: writes | ofAlias, handle: (*call).deleteSubject},
	{method: "GET", pattern: "/subjects/{subject}/metadata", needs: acl.Describe, handle: (*call).latestWithMetadata},
	{method: "GET", pattern: "/subjects/{subject}/versions", needs: acl.Describe, handle: (*call).listVersions},
	{method: "POST", pattern: "/subjects/{subject}/versions", needs: acl.Write, flags: writes | readsFirst, handle: (*call).register},
	{method: "GET", pattern: "/subjects/{subject}/versions/{version}", needs: acl.Describe, handle: (*call).version},
	{method: "DELETE", pattern: "/subjects/{subject}/versions/{version}", needs: acl.Delete, flags: writes | ofAlias, handle: (*call).deleteVersion},
	{method: "GET", pattern: "/subjects/{subject}/versions/{version}/schema", needs: acl.Describe, handle: (*call).textOfVersion},
	{method: "GET", pattern: "/subjects/{subject}/versions/{version}/referencedby", needs: acl.Describe, handle: (*call).referencedBy},
	{method: "POST", pattern: "/compatibility/subjects/{subject}/versions", needs: acl.Describe, handle: (*call).checkCompatibility},
	{method: "POST", pattern: "/compatibility/subjects/{subject}/versions/{version}", needs: acl.Describe, handle: (*call).checkCompatibility},

	{method: "GET", pattern: "/config", needs: acl.Describe, flags: ofAlias, handle: (*call).config},
	{method: "PUT", pattern: "/config", needs: acl.AlterConfigs, flags: writes, handle: (*call).setConfig},
	{method: "DELETE", pattern: "/config", needs: acl.AlterConfigs, flags: writes, handle: (*call).deleteConfig},
	{method: "GET", pattern: "/config/{subject}", needs: acl.Describe, flags: ofAlias, handle: (*call).config},
	{method: "PUT", pattern: "/config/{subject}", needs: acl.AlterConfigs, flags: writes | ofAlias, handle: (*call).setConfig},
	{method: "DELETE", pattern: "/config/{subject}", needs: acl.AlterConfigs, flags: writes | ofAlias, handle: (*call).deleteConfig},
	{method: "GET", pattern: "/mode", needs: acl.Describe, flags: ofAlias, handle: (*call).mode},
	{method: "PUT", pattern: "/mode", needs: acl.AlterConfigs, flags: writes, handle: (*call).setMode},
	{method: "DELETE", pattern: "/mode", needs: acl.AlterConfigs, flags: writes, handle: (*call).deleteMode},
	{method: "GET", pattern: "/mode/{subject}", needs: acl.Describe, flags: ofAlias, handle: (*call).mode},
	{method: "PUT", pattern: "/mode/{subject}", needs: acl.AlterConfigs, flags: writes | ofAlias, handle: (*call).setMode},
	{method: "DELETE", pattern: "/mode/{subject}", needs: acl.AlterConfigs, flags: writes | ofAlias, handle: (*call).deleteMode},

	{method: "GET", pattern: "/contexts", handle: (*call).listContexts},
	{method: "DELETE", pattern: "/contexts/{id}", needs: acl.AlterConfigs, flags: writes, handle: (*call).deleteContext},
	{method: "GET", pattern: "/", flags: timeless, handle: constant(`{}`)},
	{method: "GET", pattern: "/v1/metadata/id", flags: timeless, handle: (*call).clusterID},
	{method: "GET", pattern: "/v1/metadata/version", flags: timeless, handle: (*call).serverVersion},
	{method: "GET", pattern: "/associations/resources/{id}/{id}", flags: timeless, handle: constant(`[]`)},
	{method: "GET", pattern: "/gregor/ids", handle: (*call).usedIDs},
	{method: "POST", pattern: "/gregor/accept-loss", needs: acl.Alter, flags: writes | endsLoss, handle: (*call).acceptLoss},
})

func withSegments(list []route) []route {
	for i := range list {
		list[i].segments = splitPath(list[i].pattern)
	}
	return list
}

func splitPath(path string) []string {
	return strings.FieldsFunc(path, func(r rune) bool { return r == '/' })
}

func constant(json string) func(*call) ([]byte, error) {
	return func(*call) ([]byte, error) { return []byte(json), nil }
}

func (*call) serverVersion() ([]byte, error) {
	build := buildinfo.Read()
	return json.Marshal(map[string]string{"version": build.Version, "commitId": cmp.Or(build.Commit, "unknown")})
}

// match finds the route of a request, and sets the call's parameters. It splits the path before it decodes the segments, because
// a subject may contain a slash.
func (c *call) match(method, target string) (err error) {
	path, query, _ := strings.Cut(target, "?")
	if query != "" {
		if c.query, err = url.ParseQuery(query); err != nil {
			return model.Errorf(model.BadRequest, "The query is not valid: %v", err)
		}
	}
	segments := splitPath(path)
	for i, segment := range segments {
		if segments[i], err = url.PathUnescape(segment); err != nil {
			return model.Errorf(model.BadRequest, "The path is not valid: %v", err)
		}
	}
	c.context = store.DefaultContext
	if len(segments) > 2 && segments[0] == "contexts" {
		c.context, segments = contextNamed(segments[1]), segments[2:]
	}
	if strings.Contains(c.context, ":") { // it would end the context within a qualified subject
		return model.Errorf(model.InvalidSubject, "The context '%.100s' is not valid, because it contains a colon.", c.context)
	}
	if method == "HEAD" {
		method = "GET"
	}
	otherMethod := false
	for i := range routes {
		if r := &routes[i]; r.matches(segments) && r.method == method {
			c.route = r
			return c.bind(segments)
		} else if r.matches(segments) {
			otherMethod = true
		}
	}
	if otherMethod {
		return model.Errorf(model.WrongMethod, "HTTP 405 Method Not Allowed")
	}
	return model.Errorf(model.NoRoute, "HTTP 404 Not Found")
}

// contextNamed accepts "staging", ".staging" and ":.staging:".
func contextNamed(name string) string { return "." + strings.TrimPrefix(strings.Trim(name, ":"), ".") }

func (r *route) matches(segments []string) bool {
	if len(segments) != len(r.segments) {
		return false
	}
	for i, want := range r.segments {
		if want[0] != '{' && want != segments[i] {
			return false
		}
	}
	return true
}

func (c *call) bind(segments []string) error {
	c.subject = store.Join(c.context, "")
	for i, name := range c.route.segments {
		switch name {
		case "{subject}":
			c.subject = store.Qualify(c.context, segments[i])
		case "{id}":
			c.id = segments[i]
		case "{version}":
			n, err := strconv.ParseInt(segments[i], 10, 32)
			c.number = int32(n)
			if strings.EqualFold(segments[i], "latest") {
				c.number = model.Latest
			} else if err != nil || n < 1 && c.number != model.Latest {
				return model.Errorf(model.InvalidVersion, `The specified version '%.100s' is not a valid version id. Allowed values are between [1, 2^31-1] and the string "latest"`, segments[i])
			}
		}
	}
	return nil
}
