package serverstart

import (
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"syscall"

	"github.com/gregor-kafka/gregor/internal/client/kafkatools/tool"
	"github.com/gregor-kafka/gregor/internal/support/filemode"
)

// consoleFile is the file in LOG_DIR that receives the log of a daemon.
const consoleFile = "kafkaServer.out"

// startDaemon runs the tool again in the background, and returns without waiting for its startup, as Kafka does: the
// nodes of a new cluster wait for each other.
func startDaemon(env *tool.Env, configFile string, args []string) int {
	if err := spawn(env, configFile, args); err != nil {
		env.Errorln(Name + ": cannot start the daemon: " + err.Error())
		return 1
	}
	return 0
}

func spawn(env *tool.Env, configFile string, args []string) error {
	if _, err := os.Stat(configFile); err != nil {
		return err
	}
	binary, err := os.Executable()
	if err != nil {
		return err
	}
	console, err := openConsole(cmp.Or(env.Getenv("LOG_DIR"), defaultLogDir(binary)))
	if err != nil {
		return fmt.Errorf("%w; set LOG_DIR to a directory for %s", err, consoleFile)
	}
	defer console.Close()
	signal.Ignore(syscall.SIGHUP) // the child inherits this, as under the nohup of Kafka's script
	child := &exec.Cmd{Path: binary, Args: append([]string{Name}, args...), Stdout: console, Stderr: console, SysProcAttr: detached()}
	if err := child.Start(); err != nil {
		return err
	}
	return child.Process.Release()
}

// defaultLogDir returns Kafka's default for LOG_DIR: logs, next to the directory of the script.
func defaultLogDir(binary string) string {
	script, err := exec.LookPath(os.Args[0])
	if err != nil {
		script = binary
	}
	return filepath.Join(filepath.Dir(script), "..", "logs")
}

// openConsole opens the daemon's log for appending. Kafka truncates this file, but it also has a server.log that keeps
// the earlier runs.
func openConsole(dir string) (*os.File, error) {
	if err := os.MkdirAll(dir, filemode.Dir); err != nil {
		return nil, err
	}
	return os.OpenFile(filepath.Join(dir, consoleFile), os.O_WRONLY|os.O_CREATE|os.O_APPEND, filemode.File)
}
