package serverstart

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"

	"github.com/gregor-kafka/gregor/internal/client/kafkatools/tool"
	"github.com/gregor-kafka/gregor/internal/launch"
)

const stopUsage = "USAGE: kafka-server-stop.sh [--process-role=ROLES] [--node-id=ID]"

// A server is a running process of kafka-server-start.
type server struct {
	pid  int
	args []string // after the name of the tool
	dir  string   // against which its relative paths are resolved
}

// Stop is kafka-server-stop. It sends SIGTERM, or the signal in the variable SIGNAL, to the processes of kafka-server-start on
// this machine. As in Kafka, it does not wait for them.
func Stop(_ context.Context, env *tool.Env, args []string) int {
	key, value, ok := parseSelection(args)
	if !ok {
		env.Println(stopUsage)
		return 1
	}
	servers, err := runningServers()
	if err != nil {
		env.Errorln("kafka-server-stop: " + err.Error())
		return 1
	}
	servers = slices.DeleteFunc(servers, func(s server) bool { return key != "" && s.setting(key) != value })
	if len(servers) == 0 {
		env.Println("No kafka server to stop")
		return 1
	}
	code := 0
	for _, s := range servers {
		if err := sendSignal(s.pid, cmp.Or(env.Getenv("SIGNAL"), "TERM")); err != nil {
			env.Errorln(fmt.Sprintf("kafka-server-stop: process %d: %v", s.pid, err))
			code = 1
		}
	}
	return code
}

// parseSelection returns the setting that a server must have to be stopped, or an empty key for all servers. As in Kafka, the
// node ID takes precedence over the roles.
func parseSelection(args []string) (key, value string, ok bool) {
	given := map[string]string{}
	for _, arg := range args {
		option, value, _ := strings.Cut(arg, "=")
		known := option == "--node-id" || option == "--process-role"
		if !known || value == "" { // an unset variable of a script must not select all servers
			return "", "", false
		}
		given[option] = value
	}
	switch {
	case given["--node-id"] != "":
		return "node.id", given["--node-id"], true
	case given["--process-role"] != "":
		return "process.roles", given["--process-role"], true
	}
	return "", "", true
}

// toolArguments returns the arguments of a command line that runs kafka-server-start. Only gregor counts as a program that takes
// the tool's name as its first argument, because an editor or a shell can have that argument too.
func toolArguments(argv []string) (args []string, ok bool) {
	isTool := func(word string) bool { return strings.TrimSuffix(filepath.Base(word), ".sh") == Name }
	switch {
	case len(argv) > 1 && isTool(argv[0]):
		args = argv[1:]
	case len(argv) > 2 && strings.HasPrefix(filepath.Base(argv[0]), "gregor") && isTool(argv[1]):
		args = argv[2:]
	default:
		return nil, false
	}
	return args, args[0] != "-daemon" // that process only starts the server
}

// setting returns the value that the server's file and overrides give a key, or "".
func (s server) setting(key string) string {
	o, _, invalid := parse(&tool.Env{Stdout: io.Discard, Stderr: io.Discard}, s.args)
	if invalid {
		return ""
	}
	if !filepath.IsAbs(o.ConfigFile) {
		o.ConfigFile = s.dir + string(filepath.Separator) + o.ConfigFile // Join would apply a leading .. to the link s.dir
	}
	return launch.WrittenSettings(o)[key]
}
