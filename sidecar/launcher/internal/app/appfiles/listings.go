package appfiles

import (
	"os"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

// settled is how long a folder must be unchanged before its listing is kept. File times are coarse, so a change right after
// another one may leave them as they are.
const settled = 3 * time.Second

// A listing is what the search needs of a folder.
type listing struct {
	version              folderVersion
	pidFiles, subfolders []string
}

type folderVersion struct {
	device, inode uint64
	changed       unix.Timespec
}

// listings has the folders of one search. Reading hundreds of them again would delay the app's requests at each flip, so the next
// search reads only those that have changed.
type listings map[string]listing

var lastListings atomic.Pointer[listings]

// of returns the listing of a folder, and keeps it if that is safe. A folder that cannot be read is empty.
func (kept listings) of(folder string, now time.Time) listing {
	var stat unix.Stat_t
	if unix.Stat(folder, &stat) != nil {
		return listing{}
	}
	found := listing{version: folderVersion{stat.Dev, stat.Ino, stat.Ctim}}
	if last := lastListings.Load(); last != nil && (*last)[folder].version == found.version {
		kept[folder] = (*last)[folder]
		return kept[folder]
	}
	entries, err := os.ReadDir(folder)
	for _, entry := range entries {
		if hasPIDFileName(entry.Name()) {
			found.pidFiles = append(found.pidFiles, entry.Name())
		}
		if entry.IsDir() && len(found.subfolders) < maxFolders {
			found.subfolders = append(found.subfolders, entry.Name())
		}
	}
	if err == nil && now.Sub(time.Unix(stat.Ctim.Unix())) > settled {
		kept[folder] = found
	}
	return found
}
