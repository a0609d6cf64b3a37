// Package envconfig translates the environment variables of the Kafka container images of Apache, Bitnami and Confluent
// into a broker configuration, for gregor serve --env. It owns every decision about those variables, and the defaults
// that depend on them: the listeners, the data directory and the cluster ID. It reads files and writes none.
//
// The dialects rarely conflict, so one translation serves all three. Each step of [Load] consumes the variables that it
// knows, and the remaining KAFKA_* variables become keys. Package config validates the result, and its messages name the
// variables.
//
// Sources: KafkaDockerWrapper of Kafka 4.4.0 and the scripts of its image; libkafka.sh and kafka-env.sh of Bitnami's
// images 3.7 to 4.3; the scripts of Confluent's cp-kafka and confluent-local.
package envconfig

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/vfs"
)

// A Result is the configuration of a node.
type Result struct {
	Broker *config.Broker // must not be used if Report has errors
	Report *config.Report

	ClusterID         string   // for a new cluster; "" for a random ID
	ClusterIDVariable string   // the variable that requires ClusterID of an existing cluster too, or ""
	AddSCRAM          []string // in the syntax of kafka-storage format --add-scram

	inImage       bool
	logDirsSource string
}

// A translation is the state of one call of Load.
type translation struct {
	Result
	fs        vfs.FS
	variables map[string]string // those that no step has consumed yet
	fromFile  map[string]bool   // the variables whose value comes from NAME_FILE
	unknown   []config.Variable // those that set no key
	bitnami   bool              // a variable is set that only Bitnami's image has

	fileName  string
	file      map[string]string // the settings of the configuration file
	fileWins  bool              // the file takes precedence over variables
	overrides map[string]string
	settings  map[string]config.Variable

	problems []problem
}

type problem struct {
	severity        config.Severity
	source, message string
}

// imageMarker exists only in the container image. Outside it, the defaults are those of gregor serve.
const imageMarker = "/etc/kafka/docker/run"

// InImage reports whether a file system is that of the container image.
func InImage(fsys vfs.FS) bool { return (&translation{fs: fsys}).exists(imageMarker) }

// Load is config.LoadFile with the settings of an environment, whose entries have the form NAME=value. If environment is
// nil, Load adds nothing to config.LoadFile. A clusterID that is not empty overrides the variables. All files except
// in.Source are read from in.FS. Load fails only if it cannot read the configuration file, and reports other problems in
// the Result.
func Load(in config.Input, environment []string, clusterID string) (*Result, error) {
	if environment == nil {
		c, report, err := config.LoadFile(in)
		return &Result{Broker: c, Report: report}, err
	}
	t := &translation{fs: in.FS, variables: map[string]string{}, fromFile: map[string]bool{}, overrides: map[string]string{}, settings: map[string]config.Variable{}}
	if t.fs == nil {
		t.fs = vfs.OS
	}
	for _, o := range in.Overrides {
		key, value, _ := strings.Cut(o, "=")
		t.overrides[strings.TrimSpace(key)] = strings.TrimSpace(value)
	}
	t.inImage = InImage(t.fs)
	t.collect(environment)
	t.readFileVariables()
	text, err := t.readConfigFile(in)
	if err != nil {
		return nil, err
	}
	own := t.takeImageVariables()
	t.translateKeys()
	t.replaceZooKeeper()
	t.defaultQuorum(own)
	t.defaultListeners()
	t.matchListenerKeys()
	t.reportUnknown()
	t.readSecretsDir(own)
	t.configureBitnamiTLS(own)
	t.findJAASFile(own)
	t.configureBitnamiSASL(own)
	t.confineOpenController()
	t.rejectCommands(own)
	t.checkConsistency()
	t.chooseDataDir()
	t.applyEdits()
	if clusterID == "" {
		t.chooseClusterID(own)
	}

	if in.Source = t.fileName; in.Source != "" {
		in.Text = bytes.NewReader(text)
	}
	for _, key := range slices.Sorted(maps.Keys(t.settings)) {
		in.Variables = append(in.Variables, t.settings[key])
	}
	in.VariableOf = t.variableOf
	t.Broker, t.Report = config.Load(in)
	t.requireVote()
	for _, p := range t.problems {
		t.Report.AddAt(p.severity, p.source, p.message)
	}
	return &t.Result, nil
}

// Explain adds to an error of the startup the variables that it concerns.
func (r *Result) Explain(err error) error {
	err = r.Report.WithVariables(err)
	path, ok := errors.AsType[*fs.PathError](err)
	if !ok || !slices.ContainsFunc(r.Broker.LogDirs(), func(dir string) bool { return within(dir, path.Path) || within(path.Path, dir) }) {
		return err
	}
	if r.logDirsSource != "" && !strings.Contains(err.Error(), r.logDirsSource) {
		err = fmt.Errorf("%s: %w", r.logDirsSource, err)
	}
	if r.inImage && errors.Is(err, fs.ErrPermission) {
		err = fmt.Errorf("%w; the container runs as user %d: run it as the owner of the volume (1001 for a volume of Bitnami's image), or change the owner", err, os.Getuid())
	}
	return err
}

func (t *translation) report(severity config.Severity, source, format string, args ...any) {
	t.problems = append(t.problems, problem{severity, source, fmt.Sprintf(format, args...)})
}

func (t *translation) fail(source, format string, args ...any) {
	t.report(config.SeverityError, source, format, args...)
}

func (t *translation) warn(source, format string, args ...any) {
	t.report(config.SeverityWarning, source, format, args...)
}

// lookup returns the effective value of a key so far.
func (t *translation) lookup(key string) (value string, ok bool) {
	if value, ok := t.overrides[key]; ok {
		return value, true
	}
	if v, ok := t.settings[key]; ok {
		return strings.TrimSpace(v.Value), true
	}
	value, ok = t.file[key]
	return value, ok
}

func (t *translation) value(key string) string {
	value, _ := t.lookup(key)
	return value
}

func (t *translation) list(key string) []string {
	return slices.DeleteFunc(config.SplitList(t.value(key)), func(item string) bool { return item == "" })
}

// sourceOf returns where a key is set, for a message.
func (t *translation) sourceOf(key string) string {
	if _, ok := t.overrides[key]; ok {
		return "--set"
	}
	if _, ok := t.file[key]; ok {
		return cmp.Or(t.settings[key].Source, t.fileName)
	}
	return t.settings[key].Source
}

// set gives a key a value that is derived from source, or a default if source is empty.
func (t *translation) set(key, value, source string) {
	t.settings[key] = config.Variable{Key: key, Value: value, Source: source}
}

// setDefault is set for a key that is not set yet.
func (t *translation) setDefault(key, value, source string) {
	if _, ok := t.lookup(key); !ok {
		t.set(key, value, source)
	}
}

// hasRole reports whether process.roles lists a role.
func (t *translation) hasRole(role string) bool {
	return slices.Contains(t.list("process.roles"), role)
}

// controllers returns the entries of controller.quorum.voters or controller.quorum.bootstrap.servers.
func (t *translation) controllers() []string {
	if voters := t.list(votersKey); len(voters) > 0 {
		return voters
	}
	return t.list(bootstrapKey)
}

// onlyBroker reports whether the node gets its metadata from other nodes.
func (t *translation) onlyBroker() bool {
	return t.hasRole("broker") && !t.hasRole("controller") && len(t.controllers()) > 0
}

func (t *translation) onlyController() bool { return t.hasRole("controller") && !t.hasRole("broker") }

// hasOthers reports whether the configuration names another node.
func (t *translation) hasOthers() bool { return t.onlyBroker() || len(t.controllers()) > 1 }

func (t *translation) nodeID() string { return cmp.Or(t.value("node.id"), t.value("broker.id")) }
