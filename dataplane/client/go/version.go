// SPDX-License-Identifier: Apache-2.0

package cairn

// #include <cairn.h>
import "C"

import "fmt"

// A Version identifies one update of a key. The versions of one key increase and never repeat. The
// zero Version stands for a key that does not exist.
type Version struct {
	Number            uint64
	Node, Incarnation uint32
}

func (v Version) native() C.struct_cairn_version {
	return C.struct_cairn_version{C.uint64_t(v.Number), C.uint32_t(v.Node), C.uint32_t(v.Incarnation)}
}

// Compare returns a negative number, 0 or a positive number if v is older than, equal to or newer
// than another version of the same key. Comparing the fields does not give that order.
func (v Version) Compare(other Version) int {
	return int(C.cairn_version_compare(v.native(), other.native()))
}

// String returns a text such as "18.2.3".
func (v Version) String() string {
	return fmt.Sprintf("%d.%d.%d", v.Number, v.Node, v.Incarnation)
}

// ParseVersion is the inverse of Version.String.
func ParseVersion(text string) (Version, error) {
	var v Version
	_, err := fmt.Sscanf(text, "%d.%d.%d", &v.Number, &v.Node, &v.Incarnation)
	if err != nil || v.String() != text || v.Node >= 1<<8 || v.Incarnation >= 1<<24 {
		return Version{}, fmt.Errorf("%w: %q is not a version such as 18.2.3", ErrBadRequest, text)
	}
	return v, nil
}
