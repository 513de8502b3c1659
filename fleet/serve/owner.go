package serve

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"
	"syscall"

	"github.com/barrage-im/barrage/core/backup/location"
	"github.com/barrage-im/barrage/fleet/stack"
	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/peer/addressbook"
)

// lastUsersFile was written by 0.5.0. Nothing reads it, but that release would after a rollback.
const lastUsersFile = "last-users"

// ownNames are the server's entries in the data directory, which may have others too.
var ownNames = []string{
	machineFile, machineKey, stack.PublicPath(machineKey), addressbook.FileName,
	lastBackupFile, backupProblemFile, lastUsersFile, backEndsFile,
	keysDir, certsDir, stack.OperatorDir, coreDir, rulesDir, acmeDir,
}

// returnToOwner gives the server's files to the owner of the data directory, if root runs the server. So a service
// still starts after root has restored or joined by hand.
func returnToOwner(dir string) error {
	var owner syscall.Stat_t
	if err := syscall.Stat(dir, &owner); err != nil || os.Geteuid() != 0 || owner.Uid == 0 {
		return err
	}

	root, err := os.OpenRoot(dir) // no symbolic link may lead to root's other files
	if err != nil {
		return err
	}
	defer root.Close()

	return fs.WalkDir(root.FS(), ".", func(path string, entry fs.DirEntry, err error) error {
		top, _, _ := strings.Cut(path, "/")
		switch {
		case err != nil || path == ".":
			// The error is handled below, and the directory itself already has the right owner.
		case slices.Contains(ownNames, top):
			err = root.Lchown(path, int(owner.Uid), int(owner.Gid))
		case entry.IsDir():
			return fs.SkipDir
		}
		if errors.Is(err, fs.ErrNotExist) { // the running server has deleted it
			return nil
		}
		return err
	})
}

// returnBackupsToOwner is returnToOwner for the backups in a folder, so that the service's user can rehearse and restore them.
// It changes nothing unless that user owns both the data directory and the folder.
func returnBackupsToOwner(dir, folder string) error {
	var owner, folderOwner syscall.Stat_t
	if err := syscall.Stat(dir, &owner); err != nil || os.Geteuid() != 0 || owner.Uid == 0 {
		return err
	}
	isOwnFolder := syscall.Stat(folder, &folderOwner) == nil && folderOwner.Uid == owner.Uid
	if !isOwnFolder {
		return nil
	}

	root, err := os.OpenRoot(folder)
	if err != nil {
		return err
	}
	defer root.Close()

	entries, err := fs.ReadDir(root.FS(), ".")
	if err != nil {
		return err
	}
	for _, entry := range entries {
		if !location.IsBackupName(entry.Name()) {
			continue
		}
		if err := root.Lchown(entry.Name(), int(owner.Uid), int(owner.Gid)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

// suggestChown adds a remedy to an error about a file in the data directory. A server that ran as root and was killed
// could not return its newest files.
func suggestChown(err error, dir string) error {
	if !errors.Is(err, fs.ErrPermission) || !strings.Contains(err.Error(), dir+"/") {
		return err
	}
	return fmt.Errorf("%w\nif root has left files in this user's directory, run as root: chown -R %d:%d %s", err, os.Geteuid(), os.Getegid(), ops.ShellWord(dir))
}
