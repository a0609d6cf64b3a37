package launch

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// mounts finds mount points by comparing devices. /proc/self/mountinfo would not do, because systemd's sandbox turns
// every writable path into a mount point.
type mounts struct {
	device func(path string) (id uint64, exists bool)
	fstab  string
}

func hostMounts() mounts { return mounts{deviceOf, "/etc/fstab"} }

// isPoint reports whether a file system is mounted at the absolute path.
func (m mounts) isPoint(path string) bool {
	parent := filepath.Dir(path)
	own, exists := m.device(path)
	above, _ := m.device(parent)
	return path == parent || exists && own != above
}

// pointOf returns the mount point of the file system that has dir.
func (m mounts) pointOf(dir string) string {
	point := resolve(dir)
	for !m.isPoint(point) {
		point = filepath.Dir(point)
	}
	return point
}

// lacks reports whether dir is at or below point, and no file system is mounted between the two, both included.
func (m mounts) lacks(point, dir string) bool {
	if !filepath.IsAbs(point) {
		return false
	}
	point = resolve(point)
	return within(resolve(dir), point) && !within(m.pointOf(dir), point)
}

// configured returns the mount points in fstab. It leaves bind mounts out, because they need not change the device.
func (m mounts) configured() (points []string) {
	data, _ := os.ReadFile(m.fstab) // a machine need not have the file
	for line := range strings.Lines(string(data)) {
		fields := strings.Fields(line)
		if len(fields) < 3 || strings.HasPrefix(fields[0], "#") {
			continue
		}
		options := strings.Split(strings.Join(fields[3:], ","), ",")
		if !slices.Contains(options, "bind") && !slices.Contains(options, "rbind") {
			points = append(points, strings.ReplaceAll(fields[1], `\040`, " "))
		}
	}
	return points
}

// resolve returns an absolute path without symbolic links in the part of it that exists.
func resolve(path string) string {
	if absolute, err := filepath.Abs(path); err == nil {
		path = absolute
	}
	if resolved, err := filepath.EvalSymlinks(path); err == nil {
		return resolved
	}
	parent := filepath.Dir(path)
	if parent == path {
		return path
	}
	return filepath.Join(resolve(parent), filepath.Base(path))
}

// within reports whether path is dir or lies below it.
func within(path, dir string) bool {
	relative, err := filepath.Rel(dir, path)
	return err == nil && filepath.IsLocal(relative)
}
