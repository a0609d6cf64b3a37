package registry

import (
	"slices"
	"strconv"
	"strings"

	"github.com/gregor-kafka/gregor/internal/registry/model"
	"github.com/gregor-kafka/gregor/internal/schema/jsontree"
)

// Each parameter and body member of Confluent's API has its effect, or the request fails. Clients send many of them by default, so
// an empty or false value always passes. Names that the API does not have are ignored, as Confluent's registry ignores them.

// unsupported lists what the registry does not implement.
var unsupported = []struct {
	names  []string
	below  []string // the first segments of the routes
	inBody bool
	code   model.Code
	advice string
}{
	{[]string{"schemaTagsToAdd", "schemaTagsToRemove", "propagateSchemaTags"}, []string{"subjects", "compatibility"}, true, model.InvalidSchema, "write the tags into the schema, or into metadata.tags"},
	{[]string{"validateFields"}, []string{"config"}, true, model.InvalidLevel, "the registry does not check reserved fields"},
	{[]string{"validateRules"}, []string{"config"}, true, model.InvalidLevel, "the registry does not evaluate rules"},
	{[]string{"aliasForDeks"}, []string{"config"}, true, model.InvalidLevel, "the registry stores no encryption keys"},
	{[]string{"findTags"}, []string{"schemas", "subjects"}, false, model.BadRequest, "read the tags from the schema"},
	{[]string{"aliases"}, []string{"schemas"}, false, model.BadRequest, "read an alias from its config"},
	{[]string{"ruleType"}, []string{"schemas"}, false, model.BadRequest, "filter the list by its member ruleSet"},
	{[]string{"resourceType", "associationType", "lifecycle"}, []string{"schemas"}, false, model.BadRequest, "the registry stores no associations"},
}

// checkMembers returns an error if the request has a parameter or a member that would be ignored.
func (c *call) checkMembers() error {
	for name, values := range c.query {
		for _, value := range values {
			if want, ok := checkParameter(name, value); !ok && value != "" {
				return model.Errorf(model.BadRequest, "The parameter %s must be %s, but it is %.100q.", name, want, value)
			}
		}
	}
	root, _, _ := strings.Cut(c.route.pattern[1:], "/")
	for _, u := range unsupported {
		if !slices.Contains(u.below, root) {
			continue
		}
		for _, name := range u.names {
			if u.inBody && memberHasEffect(c.body.Get(name)) || !u.inBody && slices.ContainsFunc(c.query[name], parameterHasEffect) {
				return model.Errorf(u.code, "%s is not supported; %s.", name, u.advice)
			}
		}
	}
	return nil
}

func parameterHasEffect(value string) bool { return value != "" && !strings.EqualFold(value, "false") }

func memberHasEffect(v *jsontree.Value) bool {
	return v.IsTrue() || v.Len() > 0 || v.Str() != "" || v.Kind() == jsontree.Number
}

// checkParameter reports whether the handlers understand the value of a parameter, and describes the values that they do.
func checkParameter(name, value string) (want string, ok bool) {
	switch name {
	case "defaultToGlobal", "deleted", "deletedAsNegative", "deletedOnly", "fetchMaxId", "force", "ignoreAlias", "latestOnly",
		"normalize", "permanent", "recursive", "restoreLost", "verbose":
		return "true or false", strings.EqualFold(value, "true") || strings.EqualFold(value, "false")
	case "offset":
		n, err := strconv.Atoi(value)
		return "an integer of at least 0", err == nil && n >= 0
	case "limit":
		_, err := strconv.Atoi(value)
		return "an integer", err == nil
	case "format":
		return "default, resolved or serialized", value == "default" || value == "resolved" || value == "serialized"
	case "referenceFormat":
		return "default or qualified", value == "default" || value == "qualified"
	}
	return "", true
}
