package serverstart

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

func runningServers() (servers []server, _ error) {
	entries, err := os.ReadDir("/proc")
	for _, entry := range entries {
		pid, err := strconv.Atoi(entry.Name())
		if err != nil {
			continue
		}
		dir := "/proc/" + entry.Name()
		commandLine, _ := os.ReadFile(dir + "/cmdline") // the process may have exited
		if args, ok := toolArguments(strings.Split(strings.TrimSuffix(string(commandLine), "\x00"), "\x00")); ok {
			servers = append(servers, server{pid: pid, args: args, dir: dir + "/cwd"})
		}
	}
	return servers, err
}

// sendSignal takes a name or a number, as kill -s does.
func sendSignal(pid int, name string) error {
	signal := unix.SignalNum("SIG" + strings.TrimPrefix(strings.ToUpper(name), "SIG"))
	if number, err := strconv.Atoi(name); err == nil {
		signal = syscall.Signal(number)
	} else if signal == 0 {
		return fmt.Errorf("SIGNAL=%q is not a signal", name)
	}
	return unix.Kill(pid, signal)
}
