package launcher

import (
	"encoding/binary"

	"golang.org/x/sys/unix"
)

// The mode of a Unix socket's file says who may connect. The kernel takes it from the socket, which a server may have
// changed by fchmod(2) before bind, less the umask and less what the folder's default ACL withholds.

// From linux/posix_acl.h and posix_acl_xattr.h: a version, then entries of a tag, permissions and an id.
const (
	aclHeader, aclEntry                    = 4, 8
	aclOwner, aclGroup, aclMask, aclOthers = 0x01, 0x04, 0x10, 0x20
	aclMostBytes                           = 4 << 10
)

// modeOfNewFile is the most that a file gets in the folder.
func modeOfNewFile(folder int) uint32 {
	acl := make([]byte, aclMostBytes)
	length, err := unix.Getxattr(descriptorPath(folder), "system.posix_acl_default", acl)
	if err != nil {
		length = 0
	}
	return modeByACL(acl[:length])
}

// modeByACL is what a default ACL leaves of 0777; acl(5). Pure.
func modeByACL(acl []byte) uint32 {
	shifts := map[uint16]int{aclOwner: 6, aclGroup: 3, aclMask: 3, aclOthers: 0} // a mask comes after the group, and counts in its place
	mode := uint32(0o777)
	for at := aclHeader; at+aclEntry <= len(acl); at += aclEntry {
		if shift, found := shifts[binary.LittleEndian.Uint16(acl[at:])]; found {
			mode = mode&^(7<<shift) | uint32(acl[at+2]&7)<<shift
		}
	}
	return mode
}
