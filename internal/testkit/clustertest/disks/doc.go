// Package disks has the cluster tests of corrupt, full, slow and lost disks, and power losses.
package disks
