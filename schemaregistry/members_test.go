package schemaregistry_test

import (
	"fmt"
	"testing"

	"github.com/gregor-kafka/gregor/internal/buildinfo"
	"github.com/gregor-kafka/gregor/internal/testkit/registrytest"
)

func TestNothingIsAcceptedAndIgnored(t *testing.T) {
	withNode(t, func(n *node) {
		const (
			register = "POST /subjects/s/versions"
			tags     = `[{"schemaEntity":{"entityPath":"F","entityType":"sr_record"},"tags":["PII"]}]`
			rule     = `{"name":"r","kind":"CONDITION","mode":"WRITE","type":"CEL"}`
		)
		n.Register("s", numbered(1))
		// Each request fails with the value rejected in the place of %s, and succeeds with the value accepted.
		for _, c := range []struct {
			request, body, rejected, accepted string
			code                              int
			message                           string
		}{
			{register, numbered(1, `"schemaTagsToAdd":%s`), tags, "[]", 42201, "schemaTagsToAdd"},
			{register, numbered(1, `"schemaTagsToRemove":%s`), tags, "null", 42201, "schemaTagsToRemove"},
			{register, numbered(1, `"propagateSchemaTags":%s`), "true", "false", 42201, "propagateSchemaTags"},
			{"POST /subjects/s", numbered(1, `"schemaTagsToAdd":%s`), tags, "[]", 42201, "schemaTagsToAdd"},
			{"POST /compatibility/subjects/s/versions", numbered(1, `"schemaTagsToAdd":%s`), tags, "[]", 42201, "schemaTagsToAdd"},
			{register, numbered(1, `"version":%s`), "-2", "0", 42202, "-2"},
			{register, numbered(1, `"version":%s`), "7", "1", 42201, "next version"},
			{register, numbered(1, `"id":%s`), "7", "-1", 42205, "import"},
			{register, `{"metadata":{},"references":%s}`, `[{"name":"F","subject":"s","version":1}]`, "[]", 42201, "Invalid schema"},
			{register, numbered(1, `"ruleSet":{"%s":[`+rule+`]}`), "migrationRules", "domainRules", 42210, "mode"},
			{register, numbered(1, `"ruleSet":{"domainRules":[%s]}`), rule + "," + rule, rule, 42210, "Two rules"},
			{register, numbered(1, `"ruleSet":{"enableAt":%s}`), `"NOON"`, `"CLIENT"`, 42210, "NOON"},
			{"PUT /config/s", `{"defaultRuleSet":{"domainRules":[%s]}}`, `{"name":"r"}`, rule, 42210, "no type"},
			{"PUT /config", `{"validateFields":%s}`, "true", "false", 42203, "validateFields"},
			{"PUT /config/s", `{"validateRules":%s}`, "true", "false", 42203, "validateRules"},
			{"PUT /contexts/.c/config", `{"compatibility":"FULL","aliasForDeks":%s}`, `"t"`, `""`, 42203, "aliasForDeks"},
			{"PUT /config/s", `{"normalize":true,"compatibilityLevel":%s}`, `"FULL"`, `"BACKWARD"`, 42203, `"compatibility"`},
			{"PUT /config/s", `{"compatibilityPolicy":%s}`, `"LAX"`, `"lenient"`, 42203, "LAX"},
			{"PUT /mode", `{"mode":%s}`, `"FORWARD"`, `"readwrite"`, 42204, "mode"},
			{"POST /gregor/accept-loss", `{"importsOnly":%s}`, `"true"`, "false", 400, "importsOnly"},
			{"GET /schemas/ids/1?findTags=%s", "", "PII", "", 400, "findTags"},
			{"GET /subjects/s/versions/1?findTags=&findTags=%s", "", "*", "", 400, "findTags"},
			{"GET /schemas/ids/1?format=%s", "", "ignore_extensions", "", 400, "ignore_extensions"},
			{"GET /schemas/ids/1?referenceFormat=%s", "", "short", "qualified", 400, "short"},
			{"GET /schemas?aliases=%s", "", "true", "false", 400, "aliases"},
			{"GET /schemas?ruleType=%s", "", "CEL", "", 400, "ruleType"},
			{"GET /schemas?resourceType=%s", "", "topic", "", 400, "resourceType"},
			{"GET /schemas?associationType=%s", "", "value", "", 400, "associationType"},
			{"GET /schemas?lifecycle=%s", "", "STRONG", "", 400, "lifecycle"},
			{"GET /associations/resources/-/t?resourceType=topic&associationType=value&limit=%s", "", "all", "-1", 400, "limit"},
			{"GET /subjects?deleted=False&deleted_only=False&offset=%s", "", "-1", "0", 400, "offset"},
			{"DELETE /subjects/s?permanent=%s", "", "yes", "False", 400, "yes"},
		} {
			with := func(value string) (request, body string) {
				if c.body == "" {
					return fmt.Sprintf(c.request, value), ""
				}
				return c.request, fmt.Sprintf(c.body, value)
			}
			request, body := with(c.rejected)
			n.withoutWrites(func() { n.WantError(request, body, c.code, c.message) })
			n.Must(with(c.accepted))
		}
	})
}

func versionProperty(number int) string {
	return fmt.Sprintf(`"metadata":{"properties":{"confluent:version":"%d"}}`, number)
}

func TestRegistrationNamesAVersion(t *testing.T) {
	withNode(t, func(n *node) {
		adds := func(body string, number int) {
			n.Helper()
			for range 2 { // a client may repeat the request
				n.Want("POST /subjects/s/versions", body, fmt.Sprintf(`{"id":%d,"version":%[1]d,%s}`, number, versionProperty(number)))
			}
		}
		n.Register("s", schema(`"int"`))
		n.Register("s", schema(`"long"`))
		back := schema(`"int"`, `"version":-1`)
		n.Want("POST /subjects/s/versions", schema(`"long"`, `"version":-1`), `{"version":2,"metadata":null}`)
		n.Want("POST /compatibility/subjects/s/versions", back, `{"is_compatible":false}`)
		n.WantError("POST /subjects/s/versions", back, 40901)
		n.Must("PUT /config/s", `{"compatibility":"NONE"}`)
		adds(back, 3)
		adds(schema(`"string"`), 4)
		adds(schema(`"string"`, `"version":5`), 5)
		adds(schema(`"string"`, versionProperty(6)), 6)
		adds(schema(`"bytes"`, versionProperty(1)), 7)
		adds(`{"version":8}`, 8)

		n.Want("POST /subjects/s", schema(`"int"`), `{"version":1}`)
		n.Want("POST /subjects/s", schema(`"int"`, versionProperty(1)), `{"version":1}`)
		n.Want("POST /subjects/s", schema(`"string"`), `{"version":6}`)
		n.Want("POST /subjects/s", schema(`"string"`, versionProperty(5)), `{"version":5}`)
		n.WantError("POST /subjects/s", schema(`"bytes"`, versionProperty(2)), 40403)

		n.Must("PUT /mode/copy", `{"mode":"IMPORT"}`)
		n.WantError("POST /subjects/copy/versions", schema(`"int"`, `"id":3`), 42205, "another schema")
		n.Want("POST /subjects/copy/versions", schema(`"int"`, `"id":3`, versionProperty(3)), `{"version":1,`+versionProperty(3)+`}`)
		n.WantID("copy", schema(`"int"`, `"id":1`), 1)
		n.Want("POST /subjects/copy/versions", schema(`"int"`, `"id":3,"version":-1`, versionProperty(3)), `{"version":3}`)
	})
}

func TestDetailsOfAnotherRegistry(t *testing.T) {
	withStoppedNode(t, func(n *node) {
		n.takeOver(
			versionRecord("s", 1, 1, numbered(1, `"metadata":{"tags":{"f":["A","B"]},"properties":{"p":"1"}}`,
				`"ruleSet":{"domainRules":[{"name":"r","type":"CEL","disabled":false}]}`)),
			registrytest.Record{Key: []byte(`{"keytype":"CONFIG","magic":0}`), Value: []byte(`{"validateFields":true,"validateRules":true,"aliasForDeks":"k"}`)},
		)
		n.WantID("s", numbered(1, `"metadata":{"properties":{"p":"1"},"tags":{"f":["B","A"]}}`, `"ruleSet":{"domainRules":[{"type":"CEL","name":"r","tags":null}]}`), 1)
		n.WantError("GET /subjects/s/metadata?key=q&value=", "", 40403)
		n.WantError("GET /subjects/s/metadata?key=p", "", 400, "value")

		n.Want("PUT /config", `{"compatibility":"FULL"}`, `{"compatibility":"FULL","validateFields":true}`)
		n.WantID("plain", numbered(1), 2)
		reserving := numbered(1, `"metadata":{"properties":{"confluent:reserved":"a"}}`)
		n.WantError("POST /subjects/t/versions", reserving, 42201, "validateFields")
		n.Must("PUT /config", `{"validateFields":null}`)
		n.WantID("t", reserving, 3)

		n.Must("PUT /config/s", `{"overrideMetadata":{"tags":{"f":["D","C"]}}}`)
		n.Want("POST /subjects/s/versions", numbered(1), `{"version":2,"metadata":{"tags":{"f":["C","D"]},"properties":{"p":"1"}}}`)
		n.Must("PUT /config/s", `{"overrideMetadata":null}`)
		n.WantError("GET /config/s", "", 40408)
	})
}

func TestParametersHaveTheirEffect(t *testing.T) {
	withNode(t, func(n *node) {
		n.Register("s", schema(`"int"`))
		n.Register("s", schema(`"long"`))
		n.Must("DELETE /subjects/s/versions/1", "")
		n.Register(":.c:base", numbered(1))
		n.Register(":.c:user", schema(`["null","F"]`, refersTo("F", "base", 1)))
		n.Must("PUT /mode/:.c:base", `{"mode":"READONLY"}`)
		n.Must("DELETE /mode/:.c:?recursive=true", "")
		qualified := "{" + refersTo("F", ":.c:base", 1) + "}"
		for request, want := range map[string]string{
			"/contexts?contextPrefix=.c&limit=1":                      `[".c"]`,
			"/contexts?contextPrefix=.d":                              `[]`,
			"/contexts?limit=0":                                       `[".",".c"]`,
			"/contexts/.c/subjects?subjectPrefix=:*:s":                `["s"]`,
			"/mode/:.c:base?defaultToGlobal=true":                     `{"mode":"READWRITE"}`,
			"/subjects/s/versions?deletedAsNegative=true":             `[-1,2]`,
			"/subjects/:.c:user/versions/1?referenceFormat=qualified": qualified,
			"/schemas/ids/2?subject=user&referenceFormat=qualified":   qualified,
			"/schemas/ids/2?subject=user":                             "{" + refersTo("F", "base", 1) + "}",
			"/v1/metadata/version":                                    fmt.Sprintf(`{"version":%q}`, buildinfo.Read().Version),
		} {
			n.Want("GET "+request, "", want)
		}
	})
}

func TestSubjectInAnotherContext(t *testing.T) {
	withNode(t, func(n *node) {
		n.WantID(":.c:s", schema(`"int"`), 1)
		n.WantID(":.d:s", schema(`"long"`), 1)
		n.WantID(":.d:s", schema(`"double"`), 2)
		n.Want("GET /subjects/s/versions/latest", "", `{"subject":":.c:s"}`)
		n.Want("GET /subjects/s/versions/2/schema", "", `"double"`)
		n.Want("GET /subjects/s/versions/1/referencedby", "", `[]`)
		n.Want("POST /subjects/s", schema(`"double"`), `{"subject":":.d:s"}`)
		n.WantError("POST /subjects/s", schema(`"long"`), 40401) // a consumer would take the ID 1 for "int"
		for _, request := range []string{"GET /subjects/:.e:s/versions/1", "GET /subjects/s/versions", "DELETE /subjects/s/versions/1"} {
			n.WantError(request, "", 40401)
		}
		n.Register("s", numbered(1))
		n.WantError("GET /subjects/s/versions/2", "", 40402)
		n.WantError("POST /subjects/s", schema(`"int"`), 40403)
	})
}

func TestCompatibilityGroupAppliesToEveryCheck(t *testing.T) {
	withNode(t, func(n *node) {
		n.Must("PUT /config/s", `{"compatibilityGroup":"major"}`)
		n.Register("s", schema(`"int"`))
		n.Register("s", schema(`"string"`, `"metadata":{"properties":{"major":"2"}}`))
		n.Want("POST /compatibility/subjects/s/versions/latest", schema(`"int"`, `"metadata":{"properties":{"major":"3"}}`), `{"is_compatible":true}`)
		const withoutGroup = `"metadata":{"properties":{"owner":"me"}}`
		n.WantError("POST /subjects/s/versions", schema(`"bytes"`, withoutGroup), 40901)
		n.WantID("s", schema(`"long"`, withoutGroup), 3)
	})
}
