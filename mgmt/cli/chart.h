/* SPDX-License-Identifier: Apache-2.0 */
/* Line charts as self-contained SVG. Panels and legend entries are stacked from top to bottom. */
#ifndef CAIRN_MGMT_CLI_CHART_H
#define CAIRN_MGMT_CLI_CHART_H

#include <stdio.h>

#include "replication/core/base.h"

#define CHART_COLOURS 8u

enum chart_scale {
	CHART_COUNT,   /* linear from zero */
	CHART_LATENCY, /* logarithmic, in microseconds */
};

enum chart_stroke { CHART_SOLID, CHART_DASHED };

/* A point that its scales cannot show, such as NAN, leaves a gap in the line. */
struct chart_point {
	double x, y;
	bool hollow;
};

struct chart_line {
	struct chart_point *points;
	size_t count;
	uint32_t colour; /* below CHART_COLOURS */
	enum chart_stroke stroke;
};

struct chart_panel {
	const char *title, *note, *x_title;
	enum chart_scale x_scale, y_scale;
	uint32_t height; /* of the plot area, in pixels */
};

struct chart {
	FILE *body; /* buffered, because the SVG header needs the final height */
	char *text;
	size_t bytes;
	uint32_t height;
};

/* Both return false if memory runs out. chart_close writes the image and frees the chart. */
bool chart_open(struct chart *c);
bool chart_close(struct chart *c, FILE *out);

void chart_add_panel(struct chart *c, const struct chart_panel *panel,
		     const struct chart_line *lines, size_t count);

/* The strings may contain any bytes. */
void chart_add_legend(struct chart *c, uint32_t colour, const char *label, const char *detail);

/* Writes any bytes as the text of an SVG or HTML element. */
void chart_write_escaped(FILE *out, const char *text);

#endif
