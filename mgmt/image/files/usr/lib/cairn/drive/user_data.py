# SPDX-License-Identifier: Apache-2.0
"""Finds the cloud-config documents in user-data, which may be compressed, a MIME archive, a
cloud-config-archive or a Jinja template."""
import base64
import binascii
import codecs
import re
import zlib
from collections.abc import Iterator
from typing import Any

from .values import Malformed, Place, Report, Value, parse

BYTES_MAX = 16 << 20


def decode(data: bytes, place: Place) -> str:
    """By default, Terraform's cloudinit_config applies gzip and base64. Bytes that are not UTF-8
    are replaced, because they can be only in comments or in parts that the appliance ignores."""
    try:
        if data.startswith(b"H4sI"):
            data = base64.b64decode(data)
        if data.startswith(b"\x1f\x8b"):
            stream = zlib.decompressobj(wbits=31)
            data = stream.decompress(data, BYTES_MAX)
            if len(data) < BYTES_MAX and not stream.eof:
                raise zlib.error
    except (binascii.Error, zlib.error):
        raise Malformed(place, "the compressed data is damaged", "create the drive again") from None
    if len(data) >= BYTES_MAX:
        raise Malformed(place, "the file is too large", "use files below 16 MiB")
    is_wide = data.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE))
    return re.sub("\r\n?", "\n", data.decode("utf-16" if is_wide else "utf-8-sig", "replace"))


class UserData:
    def __init__(self, variables: dict[str, Any], report: Report):
        self.variables, self.report = variables, report

    def documents(self, text: str, place: Place, kind: str = "") -> Iterator[Value]:
        """`kind` is the MIME type, if the text is a part of an archive."""
        start = text.lstrip().lower()
        if re.match(r"##\s*template:\s*jinja", start):
            yield from self.template(text, place)
        elif kind == "text/cloud-config-archive" or start.startswith("#cloud-config-archive"):
            yield from self.yaml_archive(text, place)
        elif start.startswith("#cloud-config-jsonp"):
            self.report.remark(place, "a JSON patch is ignored")
        elif kind == "text/cloud-config" or start.startswith("#cloud-config"):
            yield from parse(text, place, self.report)
        elif re.match(r"---\s+#cloud-config\s", start):
            self.report.remark(place, "accepted, although cloud-init needs #cloud-config first")
            yield from parse(text, place, self.report)
        elif start.startswith("#!"):
            self.report.remark(place, "a script is ignored")
        elif not kind and re.search(r"^(mime-version:|content-type:\s*multipart/)", start, re.M):
            yield from self.mime_archive(text, place)
        elif start:
            self.report.remark(place, f"{kind or 'the text'} is ignored, because its first line "
                               "is not #cloud-config")

    def mime_archive(self, text: str, place: Place) -> Iterator[Value]:
        import email  # slow to load, and rarely needed
        blank_lines = len(text) - len(text.lstrip("\n"))
        archive = email.message_from_bytes(text[blank_lines:].encode())
        if archive.defects:
            self.report.remark(place, "the MIME archive is damaged, and may lack parts")
        position = 0
        parts = (part for part in archive.walk() if not part.is_multipart())
        for number, part in enumerate(parts, 1):
            payload = part.get_payload(decode=True)
            start = Place(f"{place.file}, part {number}")
            try:
                contents = decode(payload if isinstance(payload, bytes) else b"", start)
            except Malformed as error:
                self.report.remark(start, f"ignored, because {error.reason}")
                continue
            # Unless a part is encoded, its lines are lines of the user's file.
            if (found := text.find(f"\n\n{contents}", position)) >= 0:
                position = found + 2
                start = place.after(text.count("\n", 0, position))
            if "Merge-Type" in part or "X-Merge-Type" in part:
                self.report.remark(start, "the header Merge-Type is ignored")
            yield from self.documents(contents, start, part.get_content_type())

    def yaml_archive(self, text: str, place: Place) -> Iterator[Value]:
        parts = [part for document in parse(text, place, self.report) for part in document.each()]
        for number, part in enumerate(parts, 1):
            contents = (part.get("content") if part.is_mapping else part).text()
            kind = part.get("type").text() if part.is_mapping else ""
            default = "text/plain" if contents.lstrip().startswith("#") else "text/cloud-config"
            yield from self.documents(contents, Place(f"{place.file}, part {number}"),
                                      kind or default)

    def template(self, text: str, place: Place) -> Iterator[Value]:
        header, _, body = text.lstrip().partition("\n")
        place = place.after(text.count("\n", 0, text.index(header)) + 1)
        if re.search(r"\{[{%#]", body):
            rendered = self.render(body, place)
            if rendered.count("\n") != body.count("\n"):
                place = Place(f"{place.file}, as rendered")
            body = rendered
        yield from self.documents(body, place, "the template")

    def render(self, body: str, place: Place) -> str:
        import jinja2.sandbox  # slow to load, and rarely needed
        report = self.report

        class Missing(jinja2.Undefined):
            def __str__(self) -> str:
                return f"CI_MISSING_JINJA_VAR/{self._undefined_name}"  # as in cloud-init

            def __init__(self, *arguments: Any, **options: Any):
                super().__init__(*arguments, **options)
                if self._undefined_name:
                    report.remark(place, f"the template's {self._undefined_name} is not defined")

        environment = jinja2.sandbox.SandboxedEnvironment(
            undefined=Missing, trim_blocks=True, keep_trailing_newline=True,
            extensions=["jinja2.ext.do"])
        try:
            return environment.from_string(body).render(self.variables)
        except Exception as error:  # a template can raise anything
            report.remark(place.after(getattr(error, "lineno", 1) - 1),
                          f"the template is ignored, because it fails: {error}")
            return ""
