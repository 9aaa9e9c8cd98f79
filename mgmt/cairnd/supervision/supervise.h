/* SPDX-License-Identifier: Apache-2.0 */
/*
 * supervise.h: keeps one dataplane process running. It is started in a session of its own, so that
 * it outlives the supervisor; a supervisor that starts later finds it by its lock file and
 * attaches. Time is a parameter; the caller polls supervisor.pidfd for input, which means the
 * process ended.
 *
 *                start            died, or did not start
 *      STOPPED ----------> RUNNING <-----------> WAITING
 *         ^                 |    |
 *         |  ended     stop |    | a reason that waiting cannot cure
 *         +---- STOPPING <--+    +----> FAILED
 *
 * It is started again for ever, ever more slowly while it dies soon after its start: what killed it
 * may pass, as when the machine was short of memory.
 *
 * A process that ends because its cluster left it out (CTL_FILE_RESTART) has not died: it is
 * started again at once, unless it does that all the time.
 *
 * cairn-redis and cairn-host are kept running in the same way. They store no data, and ask to be
 * started again when they are outdated.
 */
#ifndef CAIRN_MGMT_CAIRND_SUPERVISE_H
#define CAIRN_MGMT_CAIRND_SUPERVISE_H

#include <stdbool.h>

#include "mgmt/common/config.h"

#define SUPERVISE_QUICK_NS	 10000000000ull /* a process that ends sooner died quickly */
#define SUPERVISE_HOLDS_NS	 20000000000ull /* after so long its last death is forgiven */
#define SUPERVISE_BACKOFF_NS	 200000000ull	/* first pause; doubles with quick deaths */
#define SUPERVISE_BACKOFF_MAX_NS 30000000000ull
#define SUPERVISE_RETURN_NS	 1000000000ull /* left out again sooner: pause like after a death */
#define SUPERVISE_OUTDATED_NS	 4000000000ull /* for cairn-redis to end after SIGHUP */
#define SUPERVISE_DRAIN_NS	 60000000000ull /* for the gateway to finish its commands */
#define SUPERVISE_STOP_NS	 10000000000ull /* patience before SIGKILL */

enum supervisor_state {
	SUPERVISOR_STOPPED,
	SUPERVISOR_RUNNING,
	SUPERVISOR_WAITING, /* will be started again at deadline_ns */
	SUPERVISOR_STOPPING,
	SUPERVISOR_FAILED,
};

enum supervise_kind { SUPERVISE_DATAPLANE, SUPERVISE_REDIS, SUPERVISE_HOST };

struct supervisor {
	enum supervise_kind kind;
	const struct config *config;
	char program[CONFIG_PATH_BYTES];
	char database[32]; /* SUPERVISE_HOST: its name, which the caller sets */
	enum supervisor_state state;
	bool attached;	       /* not our child: it was running when we came */
	bool start_again;      /* STOPPING is the first half of a restart */
	bool hung;	       /* the process was killed by supervise_kill_hung */
	int pid, pidfd;	       /* 0, -1: none */
	uint32_t restarts;     /* unexpected deaths followed by a start */
	uint32_t returns;      /* starts because the cluster had left it out */
	bool returning;	       /* WAITING for that reason */
	uint32_t quick_deaths; /* in a row; starts that failed, too */
	uint64_t return_ns;    /* when it last ended for that */
	uint64_t started_ns, hung_up_ns;
	uint64_t deadline_ns;	/* UINT64_MAX: none */
	struct problem failure; /* why it died last; id NONE: it did not, or has held since */
};

/* supervise_init: program "": cairn-dataplane beside our own binary. */
void supervise_init(struct supervisor *s, const struct config *config, const char *program);
void supervise_init_as(struct supervisor *s, enum supervise_kind kind, const struct config *config,
		       const char *program);

/* supervise_hang_up: SIGHUP, for a cairn-redis or cairn-host that runs. */
void supervise_hang_up(struct supervisor *s, uint64_t now_ns);

/* Kill a running process that has stopped responding. It is restarted as after a crash. */
void supervise_kill_hung(struct supervisor *s);

/* supervise_last_words: the problem that the process has written down, if any. */
bool supervise_last_words(const struct supervisor *s, struct problem *ret_problem);

/* supervise_attach: true when a dataplane of this node runs; it is ours from now on. */
bool supervise_attach(struct supervisor *s, uint64_t now_ns);

/*
 * supervise_start: 0, also when it runs already; -EINVAL and failure filled: it is tried again.
 * Clears FAILED.
 */
int supervise_start(struct supervisor *s, uint64_t now_ns);

/* supervise_stop, supervise_restart: ask; the end shows on pidfd. */
void supervise_stop(struct supervisor *s, uint64_t now_ns);
int supervise_restart(struct supervisor *s, uint64_t now_ns);

/*
 * supervise_ended: pidfd became readable. true: the process that was watched has surely ended, all
 * its threads too, and was reaped if it was a child; another may have been started.
 */
bool supervise_ended(struct supervisor *s, uint64_t now_ns);

/* supervise_tick: call at deadline_ns or later; earlier does nothing. */
void supervise_tick(struct supervisor *s, uint64_t now_ns);

/* supervise_state_name: the state of a node without a live dataplane, CTL_STATE_*. */
const char *supervise_state_name(enum supervisor_state state);

#endif
