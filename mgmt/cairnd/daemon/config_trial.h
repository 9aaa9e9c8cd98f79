/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Puts a new configuration into effect, and rolls it back unless the node and every service that
 * worked before answer again. cairnd does this alone, so a rollback does not depend on the client
 * that asked for the change. A network change may also need that client's confirmation that it
 * still reaches the machine.
 *
 *            begin           failure or timeout             in service, or timeout
 *     IDLE ---------> TRYING ------------------> REVERTING ------------------------> IDLE
 *       ^               |                            ^
 *       +---------------+ in service                 +---- cairnd starts and finds a trial
 */
#ifndef CAIRN_MGMT_CAIRND_DAEMON_CONFIG_TRIAL_H
#define CAIRN_MGMT_CAIRND_DAEMON_CONFIG_TRIAL_H

#include "mgmt/cairnd/api/api.h"
#include "mgmt/cairnd/config/config_file.h"
#include "mgmt/cairnd/daemon/trial_services.h"

enum config_trial_phase { CONFIG_TRIAL_IDLE, CONFIG_TRIAL_TRYING, CONFIG_TRIAL_REVERTING };

struct config_trial {
	enum config_trial_phase phase;
	bool dataplane, gateway, metrics, control; /* what the change restarts or reopens */
	bool hosted;				   /* [hosted] changes */
	bool device;				   /* the main port changes */
	bool needs_confirmation;	/* the caller sets this after config_trial_begin */
	int old_dataplane, old_gateway; /* the processes that must be replaced */
	struct trial_services before;
	uint64_t wait_ns, deadline_ns;
	uint64_t working_since_ns; /* 0 unless the node works with the current settings */
	struct problem failure;	   /* why the last change was rolled back, or PROBLEM_NONE */
};

struct daemon;

/* Call before starting any process. Restores the file and d->config after an interrupted trial. */
void config_trial_recover(struct daemon *d);

/* Call after that, once running processes have been adopted. Restarts them if necessary. */
void config_trial_resume(struct daemon *d);

/*
 * Writes `text` to the locked file and puts `changes` (config_change_list) into effect. A node that
 * is stopped or failing has no working configuration, so it keeps the text without a trial. Returns
 * 0, or -EINVAL with *p set if nothing was changed.
 */
int config_trial_begin(struct daemon *d, const struct config_file *f, const char *text,
		       const char *previous, const json_t *changes, uint64_t wait_ns,
		       struct problem *p);

/* Returns whether the dataplane is stopped, or keeps failing with its current configuration. */
bool config_trial_is_down(const struct daemon *d);

/* Returns whether the node works with its new settings, and only the confirmation is missing. */
bool config_trial_is_unconfirmed(const struct config_trial *t);

/* Call in every event loop iteration. */
void config_trial_poll(struct daemon *d, const struct api_view *view);

#endif
