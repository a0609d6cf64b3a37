package envconfig

import (
	"path"
	"slices"
	"strings"
)

// A mount is a line of /proc/self/mountinfo.
type mount struct {
	point     string
	readOnly  bool
	anonymous bool // the container engine has created it for the image's VOLUME
}

type mounts []mount

// readMounts returns the mounts of the process, or nil if /proc is not available.
func (t *translation) readMounts() (list mounts) {
	data, _ := t.readFile("/proc/self/mountinfo")
	for line := range strings.Lines(string(data)) {
		if fields := strings.Fields(line); len(fields) > 5 {
			name := path.Base(strings.TrimSuffix(fields[3], "/_data"))
			list = append(list, mount{
				point:     strings.ReplaceAll(fields[4], `\040`, " "),
				readOnly:  slices.Contains(strings.Split(fields[5], ","), "ro"),
				anonymous: len(name) == 64 && strings.Trim(name, "0123456789abcdef") == "",
			})
		}
	}
	return list
}

// of returns the mount that holds a directory.
func (list mounts) of(dir string) (found mount) {
	for _, m := range list {
		if within(m.point, dir) && len(m.point) >= len(found.point) {
			found = m
		}
	}
	return found
}

// hidesVolume reports whether an anonymous volume at dir covers a part of a user's volume.
func (list mounts) hidesVolume(dir string) bool {
	return list.of(dir).anonymous && list.of(path.Dir(dir)).isVolume()
}

// isVolume reports whether a user has mounted the file system for data. A scratch file system on /tmp is not one.
func (m mount) isVolume() bool {
	return !m.readOnly && !m.anonymous && !slices.Contains([]string{"", "/", "/tmp", "/var"}, m.point)
}

// within reports whether name is dir or lies below it.
func within(dir, name string) bool {
	return strings.HasPrefix(path.Clean(name)+"/", strings.TrimSuffix(path.Clean(dir), "/")+"/")
}
