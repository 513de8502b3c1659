//go:build linux

package main

import (
	"errors"
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

// Volumes are in memory. Real regions have their own disks. Here they would share one and
// wait for each other's syncs, so storing a vote could take longer than the election. The
// volumes survive a node's power cut, because that only kills processes.
const diskSpace = "size=8g"

func mountDisks(dir string) error {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}

	var st unix.Statfs_t
	if err := unix.Statfs(dir, &st); err != nil {
		return err
	}
	if st.Type == unix.TMPFS_MAGIC {
		return nil // the lab is up
	}

	if err := unix.Mount("tmpfs", dir, "tmpfs", 0, diskSpace); err != nil {
		return fmt.Errorf("mount the disks: %w", err)
	}
	return nil
}

func unmountDisks(dir string) error {
	err := unix.Unmount(dir, unix.MNT_DETACH)
	if errors.Is(err, unix.EINVAL) || errors.Is(err, unix.ENOENT) {
		return nil // not mounted
	}
	return err
}
