package kafkatools_test

import (
	"strings"
	"testing"

	"github.com/gregor-kafka/gregor/internal/client/kafkatools/acls"
)

func TestACLs(t *testing.T) {
	const settings = "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer super.users=User:ANONYMOUS"
	withCluster(t, 1, settings, func(f *fixture) {
		const (
			orders = "ResourcePattern(resourceType=TOPIC, name=orders, patternType=LITERAL)"
			read   = "(principal=User:bob, host=*, operation=READ, permissionType=ALLOW)"
			add    = "@ --add --topic orders --allow-principal User:bob --operation read"
		)
		count := func(filter string, want int) {
			f.Helper()
			if got := f.Succeeds(acls.Main, "@ --list "+filter); strings.Count(got, "(principal=") != want {
				f.Errorf("%s: want %d entries, got\n%s", filter, want, got)
			}
		}
		f.Prints(acls.Main, add, "Adding ACLs for resource `"+orders+"`: \n \t"+read+"\n\n")
		f.Prints(acls.Main, add, "Acl (pattern="+orders+", entry="+read+") already exists.\n")
		f.Prints(acls.Main, "@ --list", "Current ACLs for resource `"+orders+"`:\n\t"+read+"\n\n")
		f.Fails(acls.Main, "@ --add --group g --allow-principal User:bob --operation Write", "ResourceType GROUP only supports operations")
		f.Fails(acls.Main, "@ --add --topic t --allow-principal bob", "principalType:principalName but got bob")

		f.Succeeds(acls.Main, "@ --add --producer --idempotent --consumer --topic ord --group g --resource-pattern-type prefixed --allow-principal User:app")
		count("--principal User:app", 6)
		count("--cluster", 1)
		count("--topic orders --resource-pattern-type match", 5)

		if _, stderr, _ := f.Run(acls.Main, "@ --remove --topic orders --operation Write"); !strings.Contains(stderr, "[operation] has no effect without a principal") {
			f.Errorf("no warning: %s", stderr)
		}
		f.Fails(acls.Main, "@ --remove --topic orders", "use --force")
		f.Stdin = "n\n"
		f.Succeeds(acls.Main, "@ --remove --topic orders")
		count("", 7)
		f.Stdin = "y\r\n"
		f.Succeeds(acls.Main, "@ --remove --topic orders")
		f.Prints(acls.Main, "@ --remove --force --topic ord --resource-pattern-type prefixed --allow-principal User:app --operation Create", "")
		count("", 5)
	})
}
