// SPDX-License-Identifier: Apache-2.0

//go:build !cgo

package cairn

// The compiler's error for this undefined name tells the user what to do.
var _ = cairn_needs_cgo__set_CGO_ENABLED_to_1_and_install_a_C_compiler
