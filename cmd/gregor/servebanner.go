package main

import (
	"fmt"
	"io"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"time"

	"github.com/gregor-kafka/gregor"
	"github.com/gregor-kafka/gregor/internal/support/human"
	"github.com/gregor-kafka/gregor/internal/web"
)

// banner tells a person where a node that has just started serves, and which commands to try.
func banner(out io.Writer, b *gregor.Broker, consoleLine string, took time.Duration) {
	text := fmt.Sprintf("gregor %s is ready (%d ms)\n  data     %s   (cluster %s, node %d)\n",
		version(), took.Milliseconds(), strings.Join(b.DataDirs(), ", "), b.ClusterID(), b.NodeID())
	if !b.ServesClients() {
		fmt.Fprintf(out, "%s  brokers  %s   (controller only)\n%s", text, b.Addr(), metricsLine(b))
		return
	}
	text += fmt.Sprintf("  clients  %s   (listening on %s)\n", b.AdvertisedAddr(), b.Addr())
	if b.ControllerAddr() != "" {
		text += fmt.Sprintf("  quorum   %s   (controller listener, for --join)\n", b.ControllerAddr())
	}
	fmt.Fprint(out, text, tierLine(b), registryLine(b), metricsLine(b), consoleLine, suggestions(b, consoleLine == ""))
}

func clusterBanner(out io.Writer, brokers []*gregor.Broker, consoleLine string, took time.Duration) {
	fmt.Fprintf(out, "gregor %s: %d brokers in one process are ready (%d ms), for testing only\n", version(), len(brokers), took.Milliseconds())
	for _, b := range brokers {
		fmt.Fprintf(out, "  node %d   %s   (controller %s, data %s)\n%s", b.NodeID(), b.AdvertisedAddr(), b.ControllerAddr(), strings.Join(b.DataDirs(), ", "), registryLine(b)+metricsLine(b))
	}
	fmt.Fprint(out, tierLine(brokers[0]), consoleLine, suggestions(brokers[0], consoleLine == ""))
	next, last := len(brokers)+1, brokers[len(brokers)-1]
	if host, port, err := splitPort(last.ControllerAddr()); err == nil && port < 65535 {
		fmt.Fprintf(out, "add a broker\n  %s serve --join %s --node-id %d --listen %s --data %s\n", invocation(), brokers[0].ControllerAddr(), next,
			net.JoinHostPort(host, strconv.Itoa(port+1)), shellWord(filepath.Join(filepath.Dir(last.DataDirs()[0]), strconv.Itoa(next))))
	}
}

// clientFlags returns the flags with which a command reaches a broker's first listener, and a heading for such commands.
func clientFlags(b *gregor.Broker) (heading, flags string) {
	heading = "try"
	if b.AdvertisedAddr() != defaultListen {
		flags = " -b " + shellWord(b.AdvertisedAddr())
	}
	if protocol := b.SecurityProtocol(); protocol != "PLAINTEXT" {
		heading = fmt.Sprintf("try, with a client.properties that has security.protocol=%s and your credentials (docs/security.md)", protocol)
		flags += " --command-config client.properties"
	}
	return heading, flags
}

// suggestions returns commands that work with a broker's first listener.
func suggestions(b *gregor.Broker, withConsole bool) string {
	heading, flags := clientFlags(b)
	text := fmt.Sprintf(`%s
  %[2]s topics create greetings%[3]s
  echo hello | %[2]s produce greetings%[3]s
  %[2]s consume greetings --from beginning%[3]s
`, heading, invocation(), flags)
	if withConsole {
		text += fmt.Sprintf("  %s console%s\n", invocation(), flags)
	}
	return text
}

// tierLine returns the banner line with the store of tiered storage, or "" if there is none.
func tierLine(b *gregor.Broker) string {
	if b.TierURL() == "" {
		return ""
	}
	return fmt.Sprintf("  tier     %s   (for topics with remote.storage.enable=true)\n", b.TierURL())
}

// registryLine returns the banner line with the URL of the schema registry, or "" if the node serves none.
func registryLine(b *gregor.Broker) string {
	if b.RegistryURL() == "" {
		return ""
	}
	return fmt.Sprintf("  schemas  %s   (schema registry)\n", openableURL(b.RegistryURL()))
}

// metricsLine returns the banner line with the metrics URL, or "" if there is no HTTP listener.
func metricsLine(b *gregor.Broker) string {
	if b.HTTPAddr() == "" {
		return ""
	}
	return fmt.Sprintf("  metrics  %s/metrics\n", openableURL(b.HTTPURL()))
}

// openableURL returns the URL of a listener, with localhost in the place of "all interfaces".
func openableURL(bound string) string {
	u, err := url.Parse(bound)
	if err != nil {
		return bound
	}
	return web.LocalURL(u.Scheme, u.Host)
}

// invocation returns the command by which the user can run this program again.
func invocation() string {
	exe, err := os.Executable()
	if err != nil || strings.Contains(exe, string(filepath.Separator)+"go-build") {
		return "go run ./cmd/gregor"
	}
	return shellWord(os.Args[0])
}

// shellWord quotes text if a shell would split or expand it.
func shellWord(text string) string {
	if !strings.ContainsAny(text, " \t\n'\"$&;|<>()[]{}*?!#`") {
		return text
	}
	if runtime.GOOS == "windows" { // cmd.exe has no single quotes
		return `"` + strings.ReplaceAll(text, `"`, `""`) + `"`
	}
	return human.ShellQuote(text)
}
