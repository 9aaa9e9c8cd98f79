/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cli/chart.h"

#include <jansson.h>
#include <math.h>
#include <stdlib.h>

#define WIDTH	    900
#define LEFT	    80
#define RIGHT	    (WIDTH - 36)
#define MARKERS_MAX 100u /* a longer line marks only its hollow and isolated points */
#define VALUE_MIN   1e-3
#define VALUE_MAX   1e12

/* The Okabe-Ito palette, which remains distinct with colour blindness. Grey replaces yellow. */
static const char *const colours[CHART_COLOURS] = { "#0072b2", "#d55e00", "#009e73", "#cc79a7",
						    "#e69f00", "#56b4e9", "#000000", "#888888" };

struct axis {
	enum chart_scale scale;
	double min, max;   /* of the values */
	double start, end; /* their positions in pixels */
};

struct plot {
	FILE *out;
	struct axis x, y;
};

/* ---- axes ---- */

static bool can_show(const struct axis *a, double value)
{
	return value >= (a->scale == CHART_LATENCY ? VALUE_MIN : 0) && value <= VALUE_MAX;
}

static bool is_visible(const struct plot *p, const struct chart_line *line, size_t index)
{
	return index < line->count && can_show(&p->x, line->points[index].x) &&
	       can_show(&p->y, line->points[index].y);
}

/* Returns the smallest of 1, 2, 5, 10, 20, ... that is at least `value`. */
static double round_step(double value)
{
	double decade = pow(10, floor(log10(value))), leading = value / decade * (1 - 1e-9);

	if (leading <= 2)
		return decade * (leading <= 1 ? 1 : 2);
	return decade * (leading <= 5 ? 5 : 10);
}

static double linear_step(const struct axis *a)
{
	return round_step(a->max / (fabs(a->end - a->start) > 300 ? 10 : 5));
}

static void extend(struct axis *a, double value)
{
	a->min = fmin(a->min, value);
	a->max = fmax(a->max, value);
}

static void round_range(struct axis *a)
{
	if (a->max < VALUE_MIN)
		a->min = a->max = 1;
	if (a->scale == CHART_LATENCY) {
		a->min = pow(10, floor(log10(a->min)));
		a->max = fmax(pow(10, ceil(log10(a->max))), 10 * a->min);
	} else {
		a->min = 0;
		a->max = ceil(a->max / linear_step(a) - 1e-9) * linear_step(a);
	}
}

static double position(const struct axis *a, double value)
{
	double share = a->scale == CHART_LATENCY ? log(value / a->min) / log(a->max / a->min)
						 : value / a->max;

	return a->start + share * (a->end - a->start);
}

static void draw_tick(const struct plot *p, const struct axis *a, double value, bool labelled)
{
	static const char *const units[][3] = {
		[CHART_COUNT] = { "", "k", "M" }, [CHART_LATENCY] = { " &#181;s", " ms", " s" }
	};
	double at = position(a, value);
	const char *colour = labelled ? "#d4d4d4" : "#f0f0f0";
	size_t unit = 0;

	if (a == &p->x)
		fprintf(p->out, "<path d='M%.1f %.1fV%.1f' stroke='%s'/>\n", at, p->y.start,
			p->y.end, colour);
	else
		fprintf(p->out, "<path d='M%d %.1fH%d' stroke='%s'/>\n", LEFT, at, RIGHT, colour);
	if (!labelled)
		return;
	for (; unit < 2 && value > 999.999; unit++)
		value /= 1000;
	fprintf(p->out, "<text x='%.1f' y='%.1f' text-anchor='%s'>%g%s</text>\n",
		a == &p->x ? at : LEFT - 8, a == &p->x ? p->y.start + 18 : at + 4,
		a == &p->x ? "middle" : "end", value, units[a->scale][unit]);
}

static void draw_axis(const struct plot *p, const struct axis *a)
{
	if (a->scale == CHART_COUNT) {
		double step = linear_step(a);

		for (int i = 0; i <= (int)(a->max / step + 1e-6); i++)
			draw_tick(p, a, i * step, true);
		return;
	}
	int decades = (int)lround(log10(a->max / a->min));

	for (int i = 0; i < decades; i++) {
		double decade = a->min * pow(10, i);

		draw_tick(p, a, decade, true);
		draw_tick(p, a, 2 * decade, decades <= 2);
		draw_tick(p, a, 5 * decade, decades <= 2);
	}
	draw_tick(p, a, a->max, true);
}

/* ---- content ---- */

static void draw_line(const struct plot *p, const struct chart_line *line)
{
	const char *colour = colours[line->colour];

	fprintf(p->out, "<path fill='none' stroke='%s' stroke-linejoin='round' %s d='", colour,
		line->stroke == CHART_DASHED ? "stroke-width='1.4' stroke-dasharray='5 4'"
					     : "stroke-width='2'");
	for (size_t i = 0; i < line->count; i++)
		if (is_visible(p, line, i))
			fprintf(p->out, "%c%.1f %.1f",
				i > 0 && is_visible(p, line, i - 1) ? 'L' : 'M',
				position(&p->x, line->points[i].x),
				position(&p->y, line->points[i].y));
	fputs("'/>\n", p->out);
	for (size_t i = 0; i < line->count; i++) {
		const struct chart_point *point = &line->points[i];
		bool joined = (i > 0 && is_visible(p, line, i - 1)) || is_visible(p, line, i + 1);

		if (!is_visible(p, line, i) ||
		    (line->count > MARKERS_MAX && joined && !point->hollow))
			continue;
		fprintf(p->out,
			"<circle cx='%.1f' cy='%.1f' r='%s' stroke='%s' stroke-width='1.5' "
			"fill='%s'/>\n",
			position(&p->x, point->x), position(&p->y, point->y),
			point->hollow ? "4" : (line->stroke == CHART_DASHED ? "1.5" : "2.5"),
			colour, point->hollow ? "white" : colour);
	}
}

void chart_add_panel(struct chart *c, const struct chart_panel *panel,
		     const struct chart_line *lines, size_t count)
{
	uint32_t top = c->height + 44, bottom = top + panel->height;
	struct plot p = { c->body,
			  { panel->x_scale, VALUE_MAX, 0, LEFT, RIGHT },
			  { panel->y_scale, VALUE_MAX, 0, bottom, top } };

	for (const struct chart_line *line = lines; line < lines + count; line++) {
		for (size_t i = 0; i < line->count; i++) {
			if (!is_visible(&p, line, i))
				continue;
			extend(&p.x, line->points[i].x);
			extend(&p.y, line->points[i].y);
		}
	}
	round_range(&p.x);
	round_range(&p.y);
	fprintf(c->body,
		"<text x='%d' y='%u' font-size='15' font-weight='bold'>%s</text>\n"
		"<text x='%d' y='%u' text-anchor='end' fill='#666'>%s</text>\n"
		"<text x='%d' y='%u' text-anchor='middle' fill='#666'>%s</text>\n",
		LEFT, top - 14, panel->title, RIGHT, top - 14, panel->note, (LEFT + RIGHT) / 2,
		bottom + 38, panel->x_title);
	draw_axis(&p, &p.x);
	draw_axis(&p, &p.y);
	for (size_t i = 0; i < count; i++)
		draw_line(&p, &lines[i]);
	c->height = bottom + 44;
}

void chart_write_escaped(FILE *out, const char *text)
{
	json_t *utf8 = json_string(text); /* NULL if the encoding is invalid */

	for (const uint8_t *at = (const uint8_t *)text; *at; at++) {
		if (*at == '<' || *at == '>' || *at == '&')
			fprintf(out, "&#%u;", *at);
		else
			fputc(*at < ' ' || (*at >= 0x80 && !utf8) ? '?' : *at, out);
	}
	json_decref(utf8);
}

void chart_add_legend(struct chart *c, uint32_t colour, const char *label, const char *detail)
{
	uint32_t y = c->height + 20;

	fprintf(c->body,
		"<path d='M%d %uh24' stroke='%s' stroke-width='4'/>\n"
		"<text x='%d' y='%u' font-weight='bold'>",
		LEFT - 34, y - 4, colours[colour], LEFT, y);
	chart_write_escaped(c->body, label);
	fprintf(c->body, "</text>\n<text x='%d' y='%u' font-size='11' fill='#666'>", LEFT, y + 15);
	chart_write_escaped(c->body, detail);
	fputs("</text>\n", c->body);
	c->height = y + 16;
}

bool chart_open(struct chart *c)
{
	*c = (struct chart) { 0 };
	c->body = open_memstream(&c->text, &c->bytes);
	return c->body != NULL;
}

bool chart_close(struct chart *c, FILE *out)
{
	bool ok = !ferror(c->body);

	ok &= fclose(c->body) == 0;
	if (ok)
		fprintf(out,
			"<svg xmlns='http://www.w3.org/2000/svg' width='%d' height='%u' "
			"viewBox='0 0 %d %u' font-family='sans-serif' font-size='12' fill='#222'>\n"
			"<rect width='100%%' height='100%%' fill='white'/>\n%s</svg>\n",
			WIDTH, c->height + 16, WIDTH, c->height + 16, c->text);
	free(c->text);
	return ok;
}
