# SPDX-License-Identifier: Apache-2.0
"""Commands with a mistake, which cairnctl must refuse."""
import re

from commands import CLIENTS, COMMANDS, DATABASES, outsiders

INVALID = ("node drain node9", "node stop 9", "node remove '' --yes", "node add root@nowhere",
           "node replace node9 root@{blank} --yes", "node wipe root@{node} --yes",
           "node address {node} 10.77.0.999 --yes", "cluster copies 0", "cluster copies 9",
           "cluster copies two", "leader transfer node9", "config set redis.script_ms=fast",
           "config set redis.script_ms=100 redis.scripts_ms=100", "config set node.id=5",
           "config set metrics.listen=nowhere", "config set redis.script_ms=100 --node node9",
           "config unset memory.key_max", "client add 'a b' --read x/", "client remove nobody",
           "client grant nobody --read data/", "keys set --encrypt perhaps", "keys install app.key",
           "backups schedule /srv/absent --recipient $A", "backups schedule --keep -1",
           "backups schedule --continuous 1ms", "backups restore app.key --force",
           "kv put data/0 wrong --ttl 0s", "kv incr ballast/1 one", "kv put data/0 wrong --lease 7",
           "cluster tls app.key", "context use absent",
           "config set redis.address=10.77.0.100", "config set redis.address=10.78.0.50")
# These give a new name to something, so no name is wrong.
NAMING = "client add", "hosted create"
NAME = re.compile(rf"(root@)?node\d|{'|'.join(CLIENTS + DATABASES)}")


def invalid_value(w, r, members):
    blank = next(iter(outsiders(w, False)), "nowhere")
    return r.choice(INVALID).format(node=r.choice(members), blank=blank)


def mistyped_name(w, r, _members):
    """Doubles the last letter of a name in a command that would otherwise make sense."""
    path = r.choice([path for path, command in COMMANDS.items() if command.theme in (
        "nodes", "settings", "credentials", "hosted") and path not in NAMING])
    words = (COMMANDS[path].draw(w, r) or "").split(" ")
    places = [i for i, word in enumerate(words) if NAME.fullmatch(word)]
    if not places:
        return None
    place = r.choice(places)
    words[place] += words[place][-1]
    return " ".join([path, *words])


def mistyped_repetition(_w, r, members):
    """Looks like the repetition of a replacement, but no node ever had that name."""
    return f"node replace node{r.randrange(4)}x root@{members[-1]} --yes"


def draw(w, r, members):
    return r.choices((invalid_value, mistyped_name, mistyped_repetition), (3, 8, 2))[0](
        w, r, members)
