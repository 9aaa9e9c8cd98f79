#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""lifecycle.py BUILD_DIR IMAGE_DIR [SCENARIO]...: virtual appliances are cloned, enlarged, given
new keys, updated and rolled back. IMAGE_DIR holds the output of ./quickstart image. Needs root."""
import os
import sys
import uuid
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[1]))
from attended import AttendedGuest
from created import SLOW_TIMERS, Fresh
from deployment import BOOT_SECS, previous_image, run_scenarios
from guest_cluster import expect, note, run, until
from harness.upgrade import release
from hypervisor import attach_nocloud
from security import DATA_OFFSET, Encrypted

TEMPLATE_MIB = 700
LOG_MIB = 256  # more than the template's data partition
SMBIOS = "type=1,uuid="


def give_uuid(guest, number):
    """Like a hypervisor that clones a machine."""
    if old := [index for index, word in enumerate(guest.options) if word.startswith(SMBIOS)]:
        del guest.options[old[0] - 1:old[0] + 1]
    guest.options += ["-smbios", SMBIOS + str(uuid.UUID(int=number))]


def host_key(c, node):
    c.await_ssh(node)
    return c.console(node, r"SSH host key: +(SHA256:\S+)")[1]


def move_node(c):
    """A node's disk may move to other hardware, so a new UUID must not renew the machine."""
    key = host_key(c, 0)
    c.power_off(0)
    give_uuid(c.guests[0], 6)
    c.guests[0].start()
    expect(host_key(c, 0) == key, "the node has a new host key")
    c.await_health()
    value = c.desk(". ./cairn.env; cairnctl kv get greeting --node 0 --timeout 60s").stdout
    expect(value == "hello\n", f"the node returns {value!r}")
    note("passed: a node keeps its identity and data on a machine with another UUID")


def clones(build, images):
    image = f"{images}/cairn-amd64.img"
    with Fresh(build, image) as c:
        c.dhcp.kill()
        c.ssh += " -o BatchMode=yes"
        c.guests = [AttendedGuest(c.path(f"m{node}"), "amd64", image, guest.ports,
                                  disk_mib=TEMPLATE_MIB) for node, guest in enumerate(c.guests[:4])]
        for node, guest in enumerate(c.guests):
            attach_nocloud(c, node)
            give_uuid(guest, node + 1)
        c.start(3)
        keys = {host_key(c, 3)}
        c.power_off(3)
        for guest in c.guests[:3]:
            guest.install(c.guests[3].disk, 2000)
            guest.start()
        keys |= {host_key(c, node) for node in range(3)}
        expect(len(keys) == 4, f"the host keys are {keys}")
        note("passed: three clones have their own host keys")
        hosts = " ".join(f"cairn@{c.management(node)}" for node in range(3))
        done = c.desk(f"cairnctl cluster create {hosts} {SLOW_TIMERS} --set memory.keys_max=50000 "
                      f"--set memory.value_bytes=32MiB --set storage.wal_bytes={LOG_MIB}MiB")
        expect("The cluster is HEALTHY" in done.stdout, done.stdout + done.stderr)
        c.desk(". ./cairn.env; cairnctl kv put greeting hello --timeout 60s")
        note(f"passed: the enlarged clones form a cluster with logs of {LOG_MIB} MiB")
        move_node(c)
        for node in range(3):
            c.power_off(node)
        give_uuid(c.guests[3], 5)
        c.guests[3].tpm = "first"
        c.guests[3].start()
        c.console(3, "db3 +disks encrypted")
        expect(host_key(c, 3) not in keys, "the template's host key remains")
        note("passed: a clone with a TPM is encrypted, although its template is not")


def volume_ids(a):
    """A LUKS volume gets its UUID together with its key."""
    ids = set()
    for path, offset in a.volumes():
        with open(path, "rb") as disk:
            header = os.pread(disk.fileno(), 208, offset)
        expect(header.startswith(b"LUKS"), f"{path} is not encrypted")
        ids.add(header[168:])
    return ids


def clone_encrypted(a):
    """The clone has a copy of the template's TPM. Only its drive has a node."""
    files = {name: Path(a.path(f"stick0/{name}")).read_text()
             for name in ("node.toml", "cluster.keys", "disk")}
    run("mdel", "-i", a.guest.sticks[0], "::node.toml", "::cluster.keys")
    give_uuid(a.guest, 1)
    a.guest.start()
    a.guest.shows("are in use.*then Enter")
    a.wait_for_system("GOOD")
    a.fetch_key()
    key, ids = a.key, volume_ids(a)
    a.shell(0, "echo '# kept' > /data/config/viewers; sync")
    a.guest.cut_power()
    a.make_stick(0, files)
    give_uuid(a.guest, 2)
    a.guest.start()
    a.serving(BOOT_SECS)
    a.fetch_key()
    expect(not ids & volume_ids(a) and a.opens(key) == [False, False], "the template's keys remain")
    expect("kept" in a.shell(0, "cat /data/config/viewers"), "the template's settings are lost")
    note("passed: a clone of an encrypted template has new keys on both disks")


def rotate_key(a):
    old = a.key
    a.key = a.at(0, "system", "rotate-recovery-key", code=0, timeout=300).out.strip()
    expect(a.opens(a.key) == [True, True] and a.opens(old) == [False, False], "the new key")
    expect(a.key not in a.shell(0, "journalctl -o cat"), "the journal has the key")
    note("passed: only the new recovery key opens both disks")


def sizes(a):
    text = a.shell(0, "df -m --output=size /data /var/lib/cairn")
    return [int(size) for size in text.split()[1:]]


def enlarge(a):
    """Returns the sizes that the two file systems must exceed. The size of the system disk is no
    multiple of dm-crypt's largest sector."""
    wanted = [size + 450 for size in sizes(a)]
    a.guest.cut_power()
    for path, more in (a.guest.disk, (500 << 20) + 512), (a.nvme, 500 << 20):
        os.truncate(path, os.path.getsize(path) + more)
    return wanted


def expect_grown(a, wanted):
    found = sizes(a)
    expect(all(size > least for size, least in zip(found, wanted, strict=True)), f"{found} MiB")
    note(f"passed: the encrypted file systems have grown to {found} MiB")


def tear_table(a):
    """As if the power had failed between the primary GPT's entries and its header."""
    run("sfdisk", "-q", "--relocate", "gpt-bak-std", a.guest.disk)
    with open(a.guest.disk, "r+b") as disk:
        header = disk.read(1024)
        mib = (os.path.getsize(a.guest.disk) - DATA_OFFSET >> 20) - 100
        run("sh", "-c", f"echo size={mib}MiB | sfdisk -q --wipe never -N 2 {a.guest.disk}")
        os.pwrite(disk.fileno(), header, 0)


def encrypted_node(build, images):
    with Encrypted(build, images) as a:
        clone_encrypted(a)
        a.write_records()
        rotate_key(a)
        wanted = enlarge(a)
        tear_table(a)
        a.guest.tpm = "second"
        a.guest.start()
        a.guest.shows("is encrypted, and the TPM does not release its key.*then Enter")
        a.guest.select("unlock a disk", "Recovery key of /dev/vd.2: ")
        a.guest.answer(a.key, "this machine's TPM opens it.*back to the menu")
        a.check_records("enlarging both disks and replacing the TPM")
        expect_grown(a, wanted)
        a.power_cycle()
        a.check_records("an unattended boot")


def complete_upgrade(a, version):
    def is_complete():
        done = a.at(0, "api", "/v1/status")
        return done.code == 0 and done.json()["cluster"]["version"] == version

    a.wait_for_system(r"GOOD\tyes")
    a.at(0, "node", "remove", "absent", "--yes", code=0)
    a.at(0, "system", "back", code=0)
    a.reboot()
    a.check_records("a return to this release")
    until(is_complete, BOOT_SECS, "the cluster version rises")
    a.wait_for_system(r"GOOD\tyes")
    a.refuses("is complete", "back")
    note("passed: a rollback is refused once the upgrade is complete")


def rollback(build, images):
    """The last release must open the volumes that this one has enlarged and given a new key. A
    registered node that never starts keeps the upgrade from completing."""
    with Encrypted(build, images) as a:
        a.guest.install(previous_image(images))
        a.guest.start()
        a.serving(BOOT_SECS)
        a.fetch_key()
        a.write_records()
        a.at(0, "node", "register", "absent", "--address", "10.77.0.9", "--learner", "--no-wait",
             "--yes", code=0)
        previous = a.shell(0, "cat /usr/share/cairn/manifest")
        a.at(0, "system", "update", a.update, code=0, timeout=900)
        wanted = enlarge(a)
        a.guest.start()
        a.check_records("an update from the last release")
        expect_grown(a, wanted)
        rotate_key(a)
        a.wait_for_system(r"(?s)GOOD\t.*GOOD\t")
        a.at(0, "system", "back", code=0)
        a.reboot()
        a.check_records("a rollback to the last release")
        expect(a.shell(0, "cat /usr/share/cairn/manifest") == previous, "the last release runs")
        complete_upgrade(a, release.version_of(build))


if __name__ == "__main__":
    run_scenarios(__doc__, clones, encrypted_node, rollback)
