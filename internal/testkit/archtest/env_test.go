package archtest

import (
	"go/types"
	"path"
	"runtime"
	"slices"
	"strings"
	"testing"
)

// ofProcess lists, by package, the names that access process-wide resources. A broker must get those resources from its
// Env or Options instead. A * matches any characters.
var ofProcess = map[string][]string{
	"log":           {"*"},
	"os/exec":       {"*"},
	"os/signal":     {"*"},
	"log/slog":      {"Default", "SetDefault", "Debug", "Info", "Warn", "Error", "Log", "LogAttrs", "With", "*Context"},
	"runtime/debug": {"Set*", "FreeOSMemory"},
	"net": {
		"Listen", "ListenTCP", "ListenUnix", "ListenPacket", "ListenConfig", "Dial*", "Lookup*", "Resolve*", "DefaultResolver", "Resolver", "Interface*", "File*",
	},
	"net/http": {"Get", "Head", "Post", "PostForm", "Default*", "ListenAndServe*", "Serve", "ServeTLS", "Handle", "HandleFunc"},
	"os": {
		"Open*", "Create*", "Mkdir*", "Remove*", "Rename", "ReadFile", "WriteFile", "ReadDir", "DirFS", "CopyFS", "Stat", "Lstat", "Ch*", "Lchown", "Link", "Symlink",
		"Readlink", "Truncate", "Hostname", "Getenv", "LookupEnv", "Environ", "Setenv", "ExpandEnv", "Getwd", "TempDir", "User*", "Getpid", "Exit", "Args", "Std*",
	},
	"golang.org/x/sys/unix":                          {"Getrlimit", "Setrlimit", "Open*", "Rename*", "Unlink*", "Mkdir*"},
	"github.com/prometheus/client_golang/prometheus": {"Default*", "MustRegister", "Register"},
}

// takesFromProcess lists the exceptions, with the reason. A key is a function, a variable, or a type, which covers all
// its methods.
var takesFromProcess = map[string]string{
	"internal/broker/hostenv.hostNetwork":             defaultEnv,
	"internal/broker/hostenv.hostDescriptors":         defaultEnv,
	"internal/config.environment":                     providers,
	"internal/support/textfile.ReadFileBytes":         providers,
	"internal/broker/hostenv.hostJava":                defaultEnv,
	"internal/broker/hostenv.hostFile":                defaultEnv,
	"internal/support/memlimit.Heap":                  defaultEnv,
	"internal/support/memlimit.runtimeLimitLocked":    defaultEnv,
	"internal/support/memlimit.Threads":               defaultEnv,
	"internal/support/memlimit.Machine":               defaultEnv,
	"internal/support/memlimit.PaceCollector":         "called by the program that runs a broker, never by the broker",
	"internal/support/memlimit.setRuntimeLimitLocked": "memory outside the heap counts against the limit of the whole process",
	"internal/support/memlimit.Apply":                 "called by the program that runs a broker, never by the broker",
	"internal/support/memlimit.ReleaseBinary":         "called by the program that runs a broker, never by the broker",
	"internal/support/memlimit.ReleaseUnused":         "called by the program that runs a broker, never by the broker",
	"internal/storage/record.lease":                   "frees the memory of the process, whose budget it draws on, before a very large allocation",
	"vfs.osFS":                                        defaultEnv,
	"vfs.osLock":                                      defaultEnv,
	"vfs.dirEntry":                                    defaultEnv,
	"vfs.tryLock":                                     defaultEnv,
	"vfs.openLockFile":                                defaultEnv,
	"vfs.lockFile":                                    defaultEnv,
	"internal/broker.processMetrics":                  "reports the CPU time and disk traffic of the process, and affects nothing else",
	"internal/web.isServed":                           socket,
	"internal/web.listenSocket":                       socket,
	"internal/web.restrictSocket":                     socket,
	"internal/web.socketFile":                         socket,

	"internal/security/sasl/jaas.Runtime.property":            "only for a JAAS file that asks for the user's home or the working directory",
	"internal/security/sasl/kerberos.Options.readTicketCache": "only for a JAAS entry that asks for the ticket cache of the process",

	"internal/storage/objectstore/azure.getenv":            "Azure's variables, which azidentity also reads from the process; the configuration takes precedence",
	"internal/storage/objectstore/s3.getenv":               "AWS's variables, which minio-go also reads from the process; the configuration takes precedence",
	"internal/storage/objectstore/s3.readProfiles":         "AWS's shared files, which minio-go also reads from the process; the configuration takes precedence",
	"internal/storage/objectstore/s3.runCredentialProcess": "only for an AWS profile that names a program",

	"internal/source.processCredentials": "AWS's variables, for a mirror of Amazon MSK whose properties have no credentials",

	"internal/web.dialSocket": client,
	"internal/web.dialTCP":    client,
	"internal/web.exists":     client,
}

const (
	defaultEnv = "implements the default Env"
	providers  = "config.providers are resolved while server.properties is read, before a broker exists"
	socket     = "gregor.sock exists only when the broker uses the host's file system"
	client     = "used by gregor's commands to query a broker"
)

// No package that a broker depends on takes a file, a connection, a logger or a setting from the process.
func TestBrokerUsesOnlyItsEnv(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("takesFromProcess lists the functions of the Linux build")
	}
	c := checkModule(t)
	found := map[string]bool{}
	for _, p := range c.withDependencies("internal/broker") {
		for _, u := range c.uses(p, isOfProcess) {
			by := exception(takesFromProcess, u.by)
			if takesFromProcess[by] == "" {
				t.Errorf("%s: %s uses %s; take it from broker.Env or broker.Options, or add an exception with a reason to %s", u.at, u.by, u.name, "takesFromProcess")
			}
			found[by] = true
		}
	}
	for name := range takesFromProcess {
		if !found[name] {
			t.Errorf("%s no longer uses a process-wide resource; remove its exception", name)
		}
	}
}

func isOfProcess(importPath, name string) bool {
	return slices.ContainsFunc(ofProcess[importPath], func(pattern string) bool {
		matched, _ := path.Match(pattern, name)
		return matched
	})
}

// exception returns the key under which a use is listed in a table of exceptions: the function, the method, or the
// method's type.
func exception(list map[string]string, by string) string {
	if list[by] == "" {
		if method := strings.LastIndexByte(by, '.'); method > 0 && list[by[:method]] != "" {
			return by[:method]
		}
	}
	return by
}

// withDependencies returns a package and all packages of the module that it imports, directly or indirectly.
func (c *checker) withDependencies(dir string) (list []*checked) {
	seen := map[*types.Package]bool{}
	var add func(pkg *types.Package)
	add = func(pkg *types.Package) {
		if seen[pkg] || !within(pkg.Path(), module) {
			return
		}
		seen[pkg] = true
		list = append(list, c.packages[pkg.Path()])
		for _, i := range pkg.Imports() {
			add(i)
		}
	}
	add(c.packages[path.Join(module, dir)].pkg)
	return list
}

// TestOfProcess tests the detection of process-wide resources.
func TestOfProcess(t *testing.T) {
	f := func(text string, want ...string) {
		t.Helper()
		c := newChecker("../../..")
		p, err := c.checkSource("package example\n" + text)
		if err != nil {
			t.Fatal(err)
		}
		var got []string
		for _, u := range c.uses(p, isOfProcess) {
			got = append(got, u.by+" "+u.name)
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", text, got, want)
		}
	}
	f(`import "os"; func f() { os.OpenFile("", os.O_RDWR, 0) }`, "example.f os.OpenFile")
	f(`import "os"; func f(err error) bool { return os.IsNotExist(err) || err == os.ErrDeadlineExceeded }`)
	f(`import "net"; func f(l net.Listener) (net.Conn, error) { return l.Accept() }`)
	f(`import "net"; type T struct{}; func (T) f() { new(net.Dialer).Dial("", "") }`, "example.T.f net.Dialer")
	f(`import "log/slog"; func f(l *slog.Logger) { l.Info(""); slog.InfoContext(nil, "") }`, "example.f slog.InfoContext")
	f(`import alias "log"; var l = alias.New(nil, "", 0)`, "example.l alias.New")
	f(`import "net/http"; func f(s *http.Server, m *http.ServeMux) { m.Handle("", nil); http.Handle("", nil) }`, "example.f http.Handle")
}

func TestException(t *testing.T) {
	list := map[string]string{"a/b.T": "why", "a/b.f": "why"}
	for by, want := range map[string]string{"a/b.T.m": "a/b.T", "a/b.T": "a/b.T", "a/b.f": "a/b.f", "a/b.U.m": "a/b.U.m", "a/b.g": "a/b.g"} {
		if got := exception(list, by); got != want {
			t.Errorf("%s: got %s, want %s", by, got, want)
		}
	}
}
