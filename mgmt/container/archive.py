#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Packs a root file system as an OCI image archive, which "docker load" also accepts.

The same files and SOURCE_DATE_EPOCH give the same bytes.
"""
import argparse
import gzip
import hashlib
import io
import json
import os
import tarfile
import time
from typing import Any

MEDIA_TYPE = "application/vnd.oci.image."
EPOCH = int(os.environ.get("SOURCE_DATE_EPOCH", "0"))


def digest(data: bytes) -> str:
    return "sha256:" + hashlib.sha256(data).hexdigest()


def encode(value: Any) -> bytes:
    return json.dumps(value, sort_keys=True).encode()


def make_layer(args: argparse.Namespace) -> bytes:
    def normalise(entry: tarfile.TarInfo) -> tarfile.TarInfo:
        entry.uid = entry.gid = args.user if entry.name in args.writable else 0
        entry.uname = entry.gname = ""
        entry.mode &= ~0o6000  # nothing in the image needs set-user-ID or set-group-ID
        entry.mtime = EPOCH
        return entry

    out = io.BytesIO()
    with tarfile.open(fileobj=out, mode="w") as tar:
        for name in sorted(os.listdir(args.root)):
            tar.add(os.path.join(args.root, name), name, filter=normalise)
    return out.getvalue()


def make_config(args: argparse.Namespace, layer: bytes) -> dict[str, Any]:
    return {
        "architecture": args.arch,
        "os": "linux",
        "created": time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(EPOCH)),
        "rootfs": {"type": "layers", "diff_ids": [digest(layer)]},
        "config": {
            "User": f"{args.user}:{args.user}",
            "Env": ["PATH=/usr/sbin:/usr/bin"],
            "Entrypoint": ["/usr/bin/cairn-container"],
            "Cmd": ["node"],
            "WorkingDir": "/var/lib/cairn",
            "ExposedPorts": {"6379/tcp": {}, **{f"{7400 + i}/udp": {} for i in range(4)}},
            "Volumes": {"/var/lib/cairn": {}},
            "Labels": {"org.opencontainers.image.title": "Cairn",
                       "org.opencontainers.image.version": args.version},
        },
    }


def make_files(args: argparse.Namespace) -> dict[str, bytes]:
    files = {"oci-layout": encode({"imageLayoutVersion": "1.0.0"})}

    def path_of(descriptor: dict[str, Any]) -> str:
        return "blobs/" + str(descriptor["digest"]).replace(":", "/")

    def add_blob(kind: str, data: bytes) -> dict[str, Any]:
        descriptor = {"mediaType": MEDIA_TYPE + kind, "digest": digest(data), "size": len(data)}
        files[path_of(descriptor)] = data
        return descriptor

    tar = make_layer(args)
    layer = add_blob("layer.v1.tar+gzip", gzip.compress(tar, 6, mtime=0))
    config = add_blob("config.v1+json", encode(make_config(args, tar)))
    manifest = add_blob("manifest.v1+json", encode({
        "schemaVersion": 2, "mediaType": MEDIA_TYPE + "manifest.v1+json",
        "config": config, "layers": [layer]}))
    tag = args.version.partition("+")[0]
    manifest["platform"] = {"architecture": args.arch, "os": "linux"}
    manifest["annotations"] = {"org.opencontainers.image.ref.name": tag,
                               "io.containerd.image.name": "docker.io/library/cairn:" + tag}
    files["index.json"] = encode({"schemaVersion": 2, "mediaType": MEDIA_TYPE + "index.v1+json",
                                  "manifests": [manifest]})
    files["manifest.json"] = encode([{"Config": path_of(config), "Layers": [path_of(layer)],
                                      "RepoTags": ["cairn:" + tag]}])
    return files


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("root")
    parser.add_argument("out")
    parser.add_argument("--arch", required=True, choices=("amd64", "arm64"))
    parser.add_argument("--version", required=True)
    parser.add_argument("--user", required=True, type=int, help="user and group ID of the process")
    parser.add_argument("--writable", nargs="*", default=[], help="directories that it owns")
    args = parser.parse_args()
    with tarfile.open(args.out + ".tmp", "w") as tar:
        for name, data in sorted(make_files(args).items()):
            entry = tarfile.TarInfo(name)
            entry.size, entry.mtime = len(data), EPOCH
            tar.addfile(entry, io.BytesIO(data))
    os.replace(args.out + ".tmp", args.out)


if __name__ == "__main__":
    main()
