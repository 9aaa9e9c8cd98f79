/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnctl/context/target.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "mgmt/cairnctl/context/context.h"
#include "mgmt/cairnctl/remote/remote.h"
#include "mgmt/cli/access_error.h"
#include "mgmt/cli/ask.h"
#include "mgmt/cli/chosen.h"
#include "mgmt/cli/effect.h"
#include "mgmt/cli/lab_file.h"
#include "mgmt/cli/local_node.h"
#include "mgmt/cli/pool.h"
#include "mgmt/cli/user.h"
#include "mgmt/common/error_id.h"
#include "mgmt/credentials/key_file.h"
#include "replication/core/base.h"

#define SOURCES_MAX 8u
#define NO_LAB	    "/" /* as CAIRN_LAB_DIR, hides the default lab */

/* The sources that are present, in order of precedence. */
struct sources {
	struct source all[SOURCES_MAX];
	size_t count;
	const char *lab; /* its directory, even if there is none */
};

/* ---- commands -------------------------------------------------------------------------------- */

static bool accepts(const struct ctl_call *call, const char *name)
{
	for (const struct ctl_option *o = call->command ? call->command->options : NULL;
	     o && o->name; o++)
		if (strcmp(o->name, name) == 0)
			return true;
	return false;
}

static enum target_need need_of(const struct ctl_call *call)
{
	bool is_offline = call->command->is_offline && call->command->is_offline(call);

	if (is_offline || args_has_trait(call, CTL_APPLIANCE))
		return NEED_NOTHING;
	if (accepts(call, "endpoints") || args_has_trait(call, CTL_CLIENT))
		return NEED_ENDPOINTS;
	if (accepts(call, "hosts"))
		return NEED_ALL_HOSTS;
	if (!accepts(call, "socket"))
		return NEED_NOTHING;
	return args_has_trait(call, CTL_ON_NAMED_NODE) ? NEED_NAMED_HOST : NEED_ANY_HOST;
}

/* A command counts as destructive unless it is known to overwrite, delete and stop nothing. */
static bool is_destructive(const struct ctl_call *call)
{
	if (args_has_trait(call, CTL_HARMLESS))
		return false;
	return effect_of(call) != CTL_LOOKS && !args_option(call, "dry-run");
}

static bool can_use(const struct ctl_call *call, const struct source *s)
{
	if (s->kind == SOURCE_ENDPOINTS)
		return need_of(call) == NEED_ENDPOINTS;
	return s->kind != SOURCE_HOST || call->command->effect != CTL_HERE ||
	       args_has_trait(call, CTL_ADDS_NODE);
}

/* ---- sources --------------------------------------------------------------------------------- */

/* Returns the field of the chosen cluster that corresponds to the source's variable. */
static const char **field_of(enum source_kind kind)
{
	struct chosen *c = chosen_cluster();
	const char **const fields[] = {
		[SOURCE_CONTEXT] = &c->context,
		[SOURCE_HOST] = &c->host,
		[SOURCE_ENDPOINTS] = &c->endpoints,
		[SOURCE_SOCKET] = &c->socket,
		[SOURCE_LAB] = &c->lab,
	};

	must(kind >= SOURCE_CONTEXT && kind <= SOURCE_LAB);
	return fields[kind];
}

static const char *variable(enum source_kind kind)
{
	return *field_of(kind);
}

static void add(struct sources *s, enum source_kind kind, enum source_origin origin,
		const char *value)
{
	if (!value)
		return;
	must(s->count < SOURCES_MAX);
	s->all[s->count++] = (struct source) { .kind = kind, .origin = origin, .value = value };
}

static struct source *find(struct sources *s, enum source_kind kind)
{
	for (size_t i = 0; i < s->count; i++)
		if (s->all[i].kind == kind)
			return &s->all[i];
	return NULL;
}

static bool has_node(const struct ctl_call *call)
{
	struct local_node_diagnosis unused;

	if (json_array_size(pool_keep(ask_host_sockets())) > 0 || local_node_diagnose(&unused))
		return true;
	/* A command that can work on the key file needs no daemon. */
	return accepts(call, "file") && access(KEY_FILE_DEFAULT, F_OK) == 0;
}

/* A command from another machine is meant for this machine's node, whatever its user has set up. */
static int collect(const struct ctl_call *call, struct sources *s)
{
	bool is_local = !user_is_remote(), node = has_node(call);
	char lab[LAB_DIR_BYTES];
	int rc = lab_file_dir(call, lab);

	if (rc)
		return rc;
	*s = (struct sources) { .lab = pool_text("%s", lab) };
	for (enum source_kind k = is_local ? SOURCE_HOST : SOURCE_ENDPOINTS; k <= SOURCE_SOCKET;
	     k++)
		add(s, k, SOURCE_BY_VARIABLE, variable(k));
	if (variable(SOURCE_LAB) && (lab_file_exists(lab) || !node))
		add(s, SOURCE_LAB, SOURCE_BY_VARIABLE, s->lab);
	else if (lab_file_exists(lab) && (is_local || !node))
		add(s, SOURCE_LAB, SOURCE_BY_DEFAULT, s->lab);
	add(s, SOURCE_NODE, SOURCE_BY_DEFAULT, node ? "" : NULL);
	if (is_local && context_current()) {
		add(s, SOURCE_CONTEXT, SOURCE_BY_DEFAULT, context_current());
		add(s, SOURCE_CONTEXT, SOURCE_BY_DEFAULT, context_candidate());
	}
	return CTL_EXIT_OK;
}

/* Returns false if the command has no option, apart from --context, that names its target. */
static bool read_option(const struct ctl_call *call, struct source *s)
{
	static const struct {
		const char *name;
		enum source_kind kind;
	} options[] = {
		{ "host", SOURCE_HOST },
		{ "hosts", SOURCE_NONE },
		{ "config", SOURCE_NONE },
		{ "file", SOURCE_NONE },
		{ "endpoints", SOURCE_ENDPOINTS },
		{ "socket", SOURCE_SOCKET },
		{ "dir", SOURCE_LAB },
	};

	for (size_t i = 0; i < ARRAY_LEN(options); i++) {
		const char *value = args_option(call, options[i].name);

		/* Commands ignore these options if they are empty. */
		if (value && (*value || options[i].kind < SOURCE_ENDPOINTS)) {
			*s = (struct source) { .kind = options[i].kind, .value = value };
			return true;
		}
	}
	return false;
}

static bool is_built_in(const char *name, const char *built_in)
{
	return strcmp(name, built_in) == 0 && !context_exists(name);
}

/* A context also overrides the variables that name a cluster, for child processes too. */
static struct source apply_context(const char *name, enum source_origin origin)
{
	struct source s = { .kind = SOURCE_CONTEXT, .origin = origin, .value = name };
	struct chosen *c = chosen_cluster();

	if (is_built_in(name, "lab"))
		s = (struct source) { .kind = SOURCE_LAB, .value = "" };
	else if (is_built_in(name, "local"))
		s = (struct source) { .kind = SOURCE_NODE, .value = "" };
	c->context = name;
	c->host = c->socket = NULL;
	if (s.kind != SOURCE_LAB)
		c->lab = NULL;
	if (origin == SOURCE_BY_OPTION)
		c->endpoints = c->credential = NULL;
	return s;
}

/* ---- disagreement ---------------------------------------------------------------------------- */

/* Returns how the user stops a source from competing with the current context. */
static const char *removal(const struct source *s)
{
	if (s->kind == SOURCE_ENDPOINTS)
		return "run 'unset CAIRN_ENDPOINTS CAIRN_KEY'";
	if (s->origin == SOURCE_BY_VARIABLE)
		return pool_text("run 'unset %s'", source_variable(s->kind));
	if (s->kind == SOURCE_LAB)
		return "delete the lab with 'cairnctl lab down'";
	return s->kind == SOURCE_NODE ? "work on another machine"
				      : "select one with 'cairnctl context use NAME'";
}

/*
 * The purpose of cairnctl's own variables is to override the node and the current context.
 * CAIRN_ENDPOINTS, in contrast, may have been set for an application.
 */
static bool is_overridden(const struct source *other, const struct source *chosen)
{
	bool is_own_variable =
		chosen->origin == SOURCE_BY_VARIABLE && chosen->kind != SOURCE_ENDPOINTS;

	return is_own_variable && (other->kind == SOURCE_NODE || other->kind == SOURCE_CONTEXT);
}

static struct source *find_conflict(struct sources *s, struct source *chosen)
{
	for (struct source *other = s->all; other < s->all + s->count; other++) {
		if (other == chosen || is_overridden(other, chosen))
			continue;
		enum source_verdict verdict = source_compare(chosen, other);
		bool may_be_other_host = verdict != SOURCE_SAME && other->kind == SOURCE_HOST;

		if (verdict == SOURCE_DIFFERENT || verdict == SOURCE_FIRST_UNKNOWN ||
		    may_be_other_host)
			return other;
	}
	return NULL;
}

static bool can_ask_user(void)
{
	return user_is_terminal(STDIN_FILENO) && user_is_terminal(STDERR_FILENO);
}

static bool is_confirmed(const struct ctl_call *call, const struct source *chosen,
			 const struct source *other)
{
	char line[8];

	if (!can_ask_user())
		return false;
	output_note("'%s' will change %s, not %s", call->command->path, source_describe(chosen),
		    source_describe(other));
	fputs("type yes to continue: ", stderr);
	if (!fgets(line, sizeof(line), stdin) || strcmp(line, "yes\n") != 0)
		return false;
	/* Child processes cannot ask again. */
	if (chosen->kind == SOURCE_NODE && !context_exists("local"))
		chosen_cluster()->context = "local";
	else if (chosen->kind != SOURCE_NODE)
		*field_of(chosen->kind) = chosen->value;
	return true;
}

/* --yes does not settle a conflict, because it was typed without knowing the cluster. */
static int settle(const struct ctl_call *call, const struct source *chosen,
		  const struct source *other)
{
	bool is_silent = chosen->cluster == 0 && chosen->origin == SOURCE_BY_VARIABLE;
	/* A rehearsal's lab has the original's ID, so its backups would replace the original's. */
	bool prunes = chosen->kind == SOURCE_LAB && args_option(call, "keep");

	if (!is_destructive(call) && !prunes) {
		output_note("warning: using %s, not %s", source_describe(chosen),
			    source_describe(other));
		return CTL_EXIT_OK;
	}
	if (is_confirmed(call, chosen, other))
		return CTL_EXIT_OK;
	return output_fail(
		is_silent ? CTL_EXIT_UNREACHABLE : CTL_EXIT_USAGE, ERROR_TARGET_AMBIGUOUS,
		pool_text("pass --context with a context's name, 'lab' or 'local', or %s",
			  removal(chosen < other ? chosen : other)),
		"'%s' could mean %s%s or %s; nothing was done", call->command->path,
		source_describe(chosen), is_silent ? ", which does not respond," : "",
		source_describe(other));
}

static int choose(const struct ctl_call *call, struct sources *s, struct target *t)
{
	for (struct source *chosen = s->all; chosen < s->all + s->count; chosen++) {
		if (!can_use(call, chosen))
			continue;
		const struct source *other = user_is_remote() ? NULL : find_conflict(s, chosen);

		t->source = *chosen;
		t->was_named = other != NULL;
		return other ? settle(call, chosen, other) : CTL_EXIT_OK;
	}
	return CTL_EXIT_OK;
}

/* ---- resolving ------------------------------------------------------------------------------- */

/* Some commands use both a daemon and endpoints, and look for each of them separately. */
static void exclude_others(struct sources *s, struct source *chosen)
{
	struct source lab = { .kind = SOURCE_LAB, .value = s->lab };
	struct source *endpoints = find(s, SOURCE_ENDPOINTS);
	struct chosen *c = chosen_cluster();

	/* The variables of a forced SSH command may name a daemon and endpoints separately. */
	if (user_is_remote() && chosen->origin == SOURCE_BY_VARIABLE)
		return;
	if (chosen->kind == SOURCE_LAB)
		c->socket = NULL;
	else if (lab_file_exists(s->lab) && source_compare(chosen, &lab) != SOURCE_SAME)
		c->lab = NO_LAB;
	if (!endpoints)
		return;
	/* The credential was set together with the endpoints, so it belongs to their cluster. */
	if (c->credential && source_compare(chosen, endpoints) == SOURCE_DIFFERENT)
		c->credential = NULL;
	if (chosen->origin == SOURCE_BY_OPTION || chosen->kind == SOURCE_CONTEXT ||
	    source_compare(chosen, endpoints) != SOURCE_SAME)
		c->endpoints = NULL;
}

static bool is_self_sufficient(const struct source *s)
{
	return s->kind == SOURCE_NONE || s->kind == SOURCE_HOST || s->kind == SOURCE_ENDPOINTS;
}

static bool is_access_denied(const struct source *s)
{
	if (s->kind == SOURCE_NODE)
		return access_error_is_denied(NULL);
	return s->kind == SOURCE_SOCKET && access_error_is_denied(s->value);
}

static int resolve_here(const struct ctl_call *call, bool is_explicit, struct target *t)
{
	struct source *chosen = &t->source;
	struct sources s;
	int rc = collect(call, &s);

	if (!rc && !is_explicit)
		rc = choose(call, &s, t);
	if (rc || is_self_sufficient(chosen))
		return rc;
	if (chosen->kind == SOURCE_LAB)
		chosen->value = s.lab;
	if (chosen->kind == SOURCE_LAB && !lab_file_exists(s.lab) && find(&s, SOURCE_NODE))
		return output_fail(
			CTL_EXIT_NOT_FOUND, ERROR_LAB_NOT_FOUND,
			"run cairnctl lab up, or pass --context local for this machine's node",
			"there is no lab in '%s'", s.lab);
	if (is_access_denied(chosen))
		return access_error_fail_denied();
	exclude_others(&s, chosen);
	return CTL_EXIT_OK;
}

/* Starting a lab without --dir selects it. Any other source than CAIRN_CONTEXT conflicts with it.
 */
static int check_new_lab(const struct ctl_call *call)
{
	const char *context = variable(SOURCE_CONTEXT);
	struct sources s;

	if (args_option(call, "dir") || (context && is_built_in(context, "lab")))
		return CTL_EXIT_OK;
	if (context)
		return output_fail(CTL_EXIT_CONFLICT, ERROR_TARGET_OVERRIDDEN,
				   "run 'export CAIRN_CONTEXT=lab', or name the lab with --dir",
				   "later commands would use the context '%s' (CAIRN_CONTEXT) "
				   "instead of the lab; nothing was done",
				   context);
	int rc = collect(call, &s);

	for (size_t i = 0; !rc && i < s.count; i++)
		if (s.all[i].kind != SOURCE_LAB &&
		    (s.all[i].origin == SOURCE_BY_VARIABLE || !variable(SOURCE_LAB)))
			output_note(
				"warning: commands could also mean %s; pass --context lab to use "
				"the lab",
				source_describe(&s.all[i]));
	return rc;
}

static bool will_ask_for_confirmation(const struct ctl_call *call)
{
	return accepts(call, "yes") && !args_option(call, "yes") && can_ask_user();
}

static bool is_worth_naming(const struct target *t)
{
	return t->source.kind != SOURCE_NONE && !t->was_named;
}

int target_resolve(const struct ctl_call *call, struct target *ret_target)
{
	const char *context = user_is_remote() ? NULL : args_option(call, "context");
	struct target t = { .need = need_of(call) };
	bool is_explicit = read_option(call, &t.source);
	bool needs_no_context = t.need == NEED_NOTHING || is_explicit;
	int rc = CTL_EXIT_OK;

	if (context && needs_no_context && t.source.kind != SOURCE_HOST)
		return output_fail(CTL_EXIT_USAGE, ERROR_CONTEXT_INVALID, "omit --context",
				   t.need == NEED_NOTHING
					   ? "'%s' does not use --context"
					   : "'%s' has another option that names a cluster",
				   call->command->path);
	if (t.need == NEED_NOTHING) {
		*ret_target = (struct target) { 0 };
		return args_has_trait(call, CTL_CREATES_LAB) ? check_new_lab(call) : CTL_EXIT_OK;
	}
	if (args_option(call, "hosts"))
		chosen_cluster()->host = NULL;
	/* Options such as --socket refer to the machine on which the command runs. */
	if (is_explicit && !user_is_remote() && remote_host(call))
		t.source = (struct source) { .kind = SOURCE_HOST, .value = remote_host(call) };
	bool names_context = context || variable(SOURCE_CONTEXT);

	if (!is_explicit && !user_is_remote() && names_context) {
		t.source = context ? apply_context(context, SOURCE_BY_OPTION)
				   : apply_context(variable(SOURCE_CONTEXT), SOURCE_BY_VARIABLE);
		is_explicit = true;
	}
	if (!is_explicit || !is_self_sufficient(&t.source))
		rc = resolve_here(call, is_explicit, &t);
	if (rc)
		return rc;
	/* The command is about to ask for confirmation, possibly on another machine. */
	if (is_worth_naming(&t) && !user_is_remote() && will_ask_for_confirmation(call)) {
		output_note("target: %s", source_describe(&t.source));
		t.was_named = true;
	}
	*ret_target = t;
	return CTL_EXIT_OK;
}

int target_conclude(const struct ctl_call *call, const struct target *target, int code)
{
	bool was_refused =
		code == CTL_EXIT_USAGE || code == CTL_EXIT_DENIED || code == CTL_EXIT_CONFLICT;

	/* A refusal may mean that the command reached another cluster than the user intended. */
	if (was_refused && is_worth_naming(target) && is_destructive(call))
		output_note("  target: %s", source_describe(&target->source));
	return code;
}

/* ---- selecting a context --------------------------------------------------------------------- */

/* Sets *ret_other to what would take precedence over the context, or its kind to SOURCE_NONE. */
static int find_override(const char *name, struct source *ret_other)
{
	static const struct ctl_call no_options;
	struct source wanted = { .kind = SOURCE_CONTEXT, .value = name };
	struct sources s = { 0 };
	int rc = CTL_EXIT_OK;

	add(&s, SOURCE_CONTEXT, SOURCE_BY_VARIABLE, variable(SOURCE_CONTEXT));
	if (s.count == 0)
		rc = collect(&no_options, &s);
	*ret_other = (struct source) { 0 };
	for (size_t i = 0; i < s.count && ret_other->kind == SOURCE_NONE; i++)
		if ((s.all[i].kind != SOURCE_CONTEXT || s.all[i].origin == SOURCE_BY_VARIABLE) &&
		    source_compare(&s.all[i], &wanted) != SOURCE_SAME)
			*ret_other = s.all[i];
	return rc;
}

static const char *override_cure(const struct source *other, const char *name)
{
	return pool_text("%s, or run 'export CAIRN_CONTEXT=%s'", removal(other), name);
}

static int make_current(const char *name)
{
	int rc = context_make_current(name);

	if (!rc)
		output_note("the current context is '%s'", name);
	return rc;
}

int target_select(const char *name)
{
	struct source other;
	json_t *context;

	if (is_built_in(name, "lab") || is_built_in(name, "local"))
		return output_fail(CTL_EXIT_NOT_FOUND, ERROR_CONTEXT_INVALID,
				   pool_text("run 'export CAIRN_CONTEXT=%s'", name),
				   "'%s' is not a saved context", name);
	int rc = context_load(name, &context);

	if (!rc)
		rc = find_override(name, &other);
	if (rc)
		return rc;
	if (other.kind == SOURCE_NONE)
		return make_current(name);
	return output_fail(CTL_EXIT_CONFLICT, ERROR_TARGET_OVERRIDDEN, override_cure(&other, name),
			   "%s would override the context '%s'; nothing was changed",
			   source_describe(&other), name);
}

int target_adopt(const char *name, bool is_restored)
{
	const char *current = context_current();
	struct source other;

	if (is_restored && current && strcmp(current, name) != 0) {
		output_note(
			"saved the context '%s', but '%s' is still current. Before you change "
			"either cluster, choose:\n"
			"  cairnctl context use %s    # the new cluster replaces it\n"
			"  cairnctl context use %s    # this is a drill",
			name, current, name, current);
		return context_make_candidate(name);
	}
	int rc = make_current(name);

	if (!rc && find_override(name, &other) == CTL_EXIT_OK && other.kind != SOURCE_NONE)
		output_note("warning: %s overrides it\n  fix: %s", source_describe(&other),
			    override_cure(&other, name));
	return rc;
}
