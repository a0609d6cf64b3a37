package render

import (
	"fmt"
	"strings"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/support/human"
)

// AddedApplication returns the rights and the settings of a new application. Each section is valid in a properties file.
func AddedApplication(a *admin.AddedApplication) string {
	var b strings.Builder
	fmt.Fprintf(&b, "# Added the user %s. Its password cannot be shown again.\n", a.User)
	for _, granted := range a.ACLs {
		fmt.Fprintf(&b, "# %s\n", human.Printable(granted.Binding.String()))
	}
	section := func(title string, lines []string) {
		fmt.Fprintf(&b, "\n# %s\n%s\n", title, human.PrintableLines(strings.Join(lines, "\n")))
	}
	section("Java", a.Java)
	section("librdkafka, such as kcat and confluent-kafka", a.Librdkafka)
	return b.String()
}
