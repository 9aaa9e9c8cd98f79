/* SPDX-License-Identifier: Apache-2.0 */
/* Shows the installed pages of the manual, which messages name by their path in the source tree. */
#ifndef CAIRN_MGMT_CAIRNCTL_MANUAL_H
#define CAIRN_MGMT_CAIRNCTL_MANUAL_H

#include <stdbool.h>

/* Returns whether the argument of `cairnctl help` names a page instead of a command. */
bool manual_is_page(const char *word);

/* Prints the page, and returns an exit code. The directory "docs" stands for the contents. */
int manual_show(const char *page);

#endif
