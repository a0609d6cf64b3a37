// Package consolenode is the broker as its own web console sees it: the listeners that a browser's user may use, and
// connections to them.
package consolenode
