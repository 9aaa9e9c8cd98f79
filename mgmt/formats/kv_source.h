/* SPDX-License-Identifier: Apache-2.0 */
/*
 * kv_source.h: the records of a file, for kv import, and the keys of one, for kv export --keys.
 *
 * Without a format lines are read as kv export writes them (kv_text.h), and a file that could be
 * something else is refused before its first record: kv_ambiguous.h, kv_other.h. A format is a
 * kind, and words about it, with commas between them: "tsv,crlf", "csv,header".
 *
 * No part of a record is ever taken for another one. Where nobody can tell any more where a record
 * ends, that was the last one.
 */
#ifndef CAIRN_MGMT_KV_KV_SOURCE_H
#define CAIRN_MGMT_KV_KV_SOURCE_H

#include <jansson.h>

#include "mgmt/formats/columns.h"
#include "mgmt/formats/kv_ambiguous.h"
#include "mgmt/formats/kv_json.h"
#include "mgmt/formats/kv_reader.h"

enum kv_kind {
	KV_KIND_AUTO,	 /* as kv export writes it */
	KV_KIND_TSV,	 /* KEY<TAB>VALUE, to the end of the line; escaped lines, too */
	KV_KIND_CSV,	 /* KEY,VALUE with quoted cells */
	KV_KIND_JSON,	 /* objects, however they are laid out */
	KV_KIND_MD5SUMS, /* "md5  path" */
	KV_KIND_CONSUL,	 /* JSON of consul kv export, or of its HTTP interface */
	KV_KIND_ETCD,	 /* JSON of etcdctl get */
};

struct kv_format {
	enum kv_kind kind;
	char separator;
	bool crlf;    /* a CR before the line end is part of that */
	bool cr;      /* lines end in CR alone */
	bool quoted;  /* cells may be quoted, and hold separators and line ends then */
	bool header;  /* the first record is none */
	bool version; /* the last column is a version, which is left out */
	bool rdb;     /* an RDB file, which the caller must pass to redis_import() */
	/* KV_KIND_AUTO: somebody has looked at the whole file already, and says: */
	bool looked;
	bool own_columns; /* as in struct kv_source */
};

/* kv_format_parse: text NULL: KV_KIND_AUTO. false: an unknown word, or two kinds. */
bool kv_format_parse(const char *text, struct kv_format *ret);

/* What --format takes, for messages. */
#define KV_FORMAT_WORDS                                                                            \
	"tsv, csv, json, consul, etcd, rdb or md5sums, and after a comma: header, version, crlf, " \
	"cr, quoted, semicolon; convert UTF-16 to UTF-8 first"

enum kv_taken {
	KV_TAKEN_RECORD,
	KV_TAKEN_MALFORMED, /* line says which; it is no record of this format */
	KV_TAKEN_LARGE,	    /* a record too long to parse was skipped; see line and shown */
	KV_TAKEN_END,	    /* reader.error says why, 0: that was all */
	KV_TAKEN_LATER,	    /* with reader.brisk: reader.fd has nothing at the moment */
};

/* Private but for what is marked. */
struct kv_source {
	struct kv_reader reader; /* .error may be read */
	struct kv_format format;
	bool keys;	  /* only keys are wanted; a line may be just one */
	bool own_columns; /* a third plain column is the version: kv export wrote the file */
	struct csv cells;
	struct columns
		columns;     /* public: as the header names them; count is 0 for the usual order */
	bool begun;	     /* a row has been read */
	bool header_unnamed; /* the row taken for the header may have been a title */
	bool header_padded;  /* public: a space follows the header's first separator */
	bool has_records;
	struct kv_json objects;
	char *scratch; /* what was base64 */
	size_t scratch_size;
	json_t *json;		  /* public: the record as an object, or NULL */
	bool over;		  /* nothing behind the record is read */
	const char *wrong;	  /* what the malformed one lacks, if that is known */
	struct cairn_bytes shown; /* public: of a malformed record, for a message */
	uint64_t line;		  /* public: where the record began, from 1 */
	uint64_t binary;  /* public, once open: lines that are no UTF-8, taken as they are */
	uint64_t returns; /* public, likewise: lines with a CR at the end, where others have none */
	/* public: the record; valid until the next one is taken */
	struct cairn_bytes key, value;
	char cause[KV_AMBIGUOUS_BYTES]; /* public: why it was refused, and the format to read it so
					 */
	char other[KV_AMBIGUOUS_BYTES];
	const char *cure; /* public: what else to do with such a file; NULL: nothing */
};

/*
 * kv_source_open: fd stays the caller's; -1: the bytes of data, for tests. 0; -ENOMEM; -EINVAL: the
 * file is refused, cause and other say why. kv_source_close also after a failure.
 */
int kv_source_open(struct kv_source *s, int fd, struct cairn_bytes data,
		   const struct kv_format *format);
void kv_source_close(struct kv_source *s);

/* kv_source_next: takes the next record. Empty lines are none. */
enum kv_taken kv_source_next(struct kv_source *s);

/* kv_source_wanted: what a malformed line should have been. */
const char *kv_source_wanted(const struct kv_source *s);

#endif
