// SPDX-License-Identifier: Apache-2.0
// Searches the entries that hooks.py has written. They load as a script when the reader starts to
// search, because a page from a local directory may not fetch files.
/* eslint-env browser */
/* global lunr, searchEntries */
"use strict";

const RESULTS_MAX = 20, EXCERPT_CHARS = 200;
const root = new URL(".", document.currentScript.src);
const input = document.getElementById("search"), results = document.getElementById("results");
let loading;

function load(name) {
    return new Promise((onload, onerror) => document.head.append(Object.assign(
        document.createElement("script"), {src: new URL(name, root), onload, onerror})));
}

async function buildIndex() {
    await Promise.all([load("lunr.js"), load("search-entries.js")]);
    lunr.tokenizer.separator = /[^\w]+/;
    return lunr(function () {
        this.pipeline.remove(lunr.stopWordFilter); // it would remove GET, among others
        this.field("page", {boost: 3});
        this.field("heading", {boost: 4});
        this.field("name", {boost: 4});
        this.field("text");
        // Most readers look for a task or a rule, and not for the internals.
        searchEntries.forEach((entry, id) => this.add({...entry, id}, {
            boost: /^(design|development)\/|^CHANGELOG/.test(entry.url) ? 0.5 : 1}));
    });
}

// An error ID or a setting matches with or without its prefix, as in "0104" or "lease_us".
function findNamed(text) {
    const wanted = text.toLowerCase().replace(/^\[(\w+)\]\s*/, "$1.");
    const isDefinition = ({url, name}) =>
        url.endsWith("#" + name) || url.startsWith("reference/status.");
    const isIdentifier = /[\d_.]/.test(wanted);
    const matches = ({name}) => isIdentifier
        ? [name, name.replace(/^\w+[.-]/, "")].some(form => form.toLowerCase() === wanted)
        : name === text.toUpperCase() && name !== "";
    const listsCommand = entry => entry.url.startsWith("reference/redis-commands.") &&
        /^[A-Z_]{3,}$/.test(text) && entry.text.split(/\W+/).includes(text);

    const named = searchEntries.filter(matches);

    return [...named.filter(isDefinition), ...searchEntries.filter(listsCommand), ...named];
}

// Prefers entries with all words. The last word may be incomplete.
function findWords(index, text) {
    const all = lunr.tokenizer(text), significant = all.filter(lunr.stopWordFilter);
    const words = (significant.length ? significant : all).map(String);
    const search = (presence, isLastOpen) => index.query(query => words.forEach((word, i) => {
        const isOpen = isLastOpen && i === words.length - 1;
        query.term(word, {presence, usePipeline: !isOpen,
            wildcard: isOpen ? lunr.Query.wildcard.TRAILING : lunr.Query.wildcard.NONE});
    }));
    const {REQUIRED, OPTIONAL} = lunr.Query.presence;

    if (words.length === 0)
        return [];
    return [...search(REQUIRED, false), ...search(REQUIRED, true), ...search(OPTIONAL, false)]
        .map(found => searchEntries[found.ref]);
}

function describe(entry, text) {
    const item = document.createElement("p"), link = document.createElement("a");
    const at = entry.name ? 0 : entry.text.toLowerCase().indexOf(text.toLowerCase());
    const start = at > EXCERPT_CHARS / 2 ? entry.text.lastIndexOf(" ", at - EXCERPT_CHARS / 4) : 0;
    const excerpt = entry.text.substr(start, EXCERPT_CHARS);

    link.href = new URL(entry.url, root);
    link.textContent = entry.url.includes("#") ? `${entry.page}: ${entry.name || entry.heading}`
        : entry.page;
    item.append(link, excerpt.length < EXCERPT_CHARS ? excerpt : excerpt + "…");
    return item;
}

async function showResults() {
    const index = await (loading ??= buildIndex()), text = input.value.trim();
    const named = findNamed(text), isUnknownId = /^cairn-\d{4,}$/i.test(text) && !named.length;
    const found = isUnknownId ? [] : [...new Set([...named, ...findWords(index, text)])];

    results.replaceChildren(...found.slice(0, RESULTS_MAX).map(entry => describe(entry, text)));
    if (found.length === 0)
        results.append(`No page matches "${text}".`);
    results.hidden = text === "";
    if (!results.hidden)
        scrollTo(0, 0);
}

input.addEventListener("focus", () => loading ??= buildIndex());
input.addEventListener("input", showResults);
input.addEventListener("keydown", async event => {
    if (event.key !== "Enter")
        return;
    await showResults();
    results.querySelector("a")?.click();
});
// A link to a section of this page does not load the page again.
document.addEventListener("click", event => {
    if (!event.target.closest("a"))
        return;
    history.replaceState({query: results.hidden ? "" : input.value}, "");
    results.hidden = true;
});
for (const name of ["pageshow", "popstate"]) {
    addEventListener(name, () => {
        input.value = history.state?.query ?? "";
        results.hidden = true;
        if (input.value)
            showResults();
    });
}
