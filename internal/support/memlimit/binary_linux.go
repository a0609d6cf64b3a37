package memlimit

import (
	"fmt"
	"os"
	"reflect"
	"strings"

	"golang.org/x/sys/unix"
)

// ReleaseBinary removes the read-only pages of the executable from the resident memory of the process. They stay in the page cache
// until the kernel needs the space, and return on their next use.
//
// Go initializes every package at startup, also those of features and commands that a broker never uses. The kernel maps at least
// 64 KiB for each page that this touches, which adds up to most of the file.
func ReleaseBinary() {
	smaps, err := os.ReadFile("/proc/self/smaps")
	if err != nil {
		return
	}
	for _, m := range unchangedMappings(string(smaps), reflect.ValueOf(ReleaseBinary).Pointer()) {
		_, _, _ = unix.Syscall(unix.SYS_MADVISE, m.start, m.end-m.start, unix.MADV_DONTNEED) // a failure only keeps the pages
	}
}

// A mapping is an entry of /proc/PID/smaps.
type mapping struct {
	start, end uintptr
	rights     string
	device     string
	inode      uint64
	unchanged  bool // it has no private copy of a page
}

// unchangedMappings returns the read-only mappings of the file that holds the code at an address. It leaves out those with a changed
// page, because releasing one would undo the relocations of a position-independent executable, or a debugger's breakpoints.
func unchangedMappings(smaps string, code uintptr) (list []mapping) {
	var all []mapping
	var executable mapping
	for line := range strings.Lines(smaps) {
		name, value, _ := strings.Cut(line, " ")
		switch {
		case name == "Anonymous:" && len(all) > 0:
			all[len(all)-1].unchanged = strings.TrimSpace(value) == "0 kB"
		case !strings.HasSuffix(name, ":"):
			var m mapping
			var offset string
			_, _ = fmt.Sscanf(line, "%x-%x %s %s %s %d", &m.start, &m.end, &m.rights, &offset, &m.device, &m.inode) // else the inode is 0
			all = append(all, m)
			if m.start <= code && code < m.end {
				executable = m
			}
		}
	}
	for _, m := range all {
		isExecutable := m.inode != 0 && m.inode == executable.inode && m.device == executable.device
		if isExecutable && m.unchanged && !strings.Contains(m.rights, "w") {
			list = append(list, m)
		}
	}
	return list
}
