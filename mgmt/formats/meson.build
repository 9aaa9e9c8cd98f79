# SPDX-License-Identifier: Apache-2.0
kv_text_sources += files('columns.c', 'csv.c', 'foreign_formats.c', 'further_fields.c',
  'kv_ambiguous.c', 'kv_json.c', 'kv_reader.c', 'kv_source.c', 'kv_text.c')
