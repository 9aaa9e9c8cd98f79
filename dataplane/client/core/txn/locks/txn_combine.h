/* SPDX-License-Identifier: Apache-2.0 */
/* The claims and carriers of txn_combine.c, which txn_check.c also examines. */
#ifndef CAIRN_DATAPLANE_CLIENT_TXN_COMBINE_H
#define CAIRN_DATAPLANE_CLIENT_TXN_COMBINE_H

#include "dataplane/client/core/txn/txn_priv.h"

#define BUCKETS		 8192u /* keys that share one are claimed together */
#define MEMBERS_MAX	 256u
#define CARRIER_KEYS_MAX 511u

struct bucket {
	struct txn_job *owner;
	uint32_t waiting; /* number of jobs */
	uint16_t carried; /* while a carrier is built: the index of its latest key here */
	bool is_carried;
	bool is_written;  /* while a list is built: by one of its jobs */
	uint32_t skipped; /* the latest pass in which a job had to keep waiting for it */
};

struct txn_claims {
	TAILQ_HEAD(, txn_job) waiting; /* in order of arrival */
	uint64_t due_ns;	       /* of the next pass */
	uint64_t busy_end_ns;	       /* a job with free keys waits until then at most */
	uint32_t keys;		       /* of the jobs that hold claims and take locks */
	uint32_t pass;
	struct bucket buckets[BUCKETS];
};

enum member_fate {
	MEMBER_POSTPONED, /* it waits for another turn */
	MEMBER_DECIDED,	  /* it writes nothing, and has read only committed values */
	MEMBER_WRITES,
};

struct member {
	struct txn_job *job;
	enum member_fate fate;
	enum status status;
};

struct txn_carrier {
	struct txn txn; /* first, so that the pointers convert */
	struct txn_job *job;
	bool is_mixed;
	bool has_versions; /* for the writes that are replaced */
	uint32_t member_count;
	struct member members[MEMBERS_MAX];
	struct txn_key keys[CARRIER_KEYS_MAX];
	struct op_ts versions[CARRIER_KEYS_MAX];   /* of each key's latest write in `decide` */
	struct txn_key *writers[CARRIER_KEYS_MAX]; /* the member's key that made it */
};

/* Returns NULL unless the job is a carrier that has not reported its result. */
const struct txn_carrier *txn_carrier_of(const struct txn_job *j);

#endif
