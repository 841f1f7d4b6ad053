"""Rewrites a C file so that it holds all of its mutants, each behind a switch (mutant.h).

Mutant schemata: Untch, Offutt and Harrold, ISSTA 1993. The file must be laid out by clang-format:
binary operators stand between spaces, and a function ends with a brace in the first column.
"""
import collections
import hashlib
import re

Mutant = collections.namedtuple("Mutant", "id path line function change")

NO_CODE = re.compile(r'/\*.*?\*/|"(?:\\.|[^"\\])*"|\'(?:\\.|[^\'\\])*\'|^#(?:\\\n|[^\n])*',
                     re.S | re.M)
FUNCTION = re.compile(r"^(?=\w)[^;{}=]*?(\w+)\([^;{}]*\) \{\n(.*?)^\}", re.S | re.M)
HEAD = re.compile(r"(if|while|for|switch|LIST_FOR_EACH\w*) ?\(")
BETWEEN = re.compile(r"[\s{};]+|else\b|do\b|case [^:]*:|\w+:")
EFFECT = re.compile(r"\w+\(|[*(]*\w[\w.>\-()]*(\[.*?\][\w.>\-]*)*(\s[-+|&]?=\s|\+\+|--)")
# Words for people, and what the sanitizers watch.
IGNORED = re.compile(r"(ASSERT\w*|log_(debug|info|warn|error)|metric\w*|buf_printf|s?n?printf|"
                     r"va_\w+|pthread_\w+|_Static_assert|\w*_(free|done|unref))\(")
TIME = re.compile(r"_[num]s\b|_[NUM]S\b|\bnow\b")


class Schemata:
    """`text` is the rewritten file, `mutants` what it holds."""

    def __init__(self, path, source):
        self.path, self.source = path, source
        self.code = NO_CODE.sub(lambda m: re.sub(r".", "'" if m[0][0] in "\"'" else " ", m[0]),
                                source)
        self.mutants, self.seen = [], collections.Counter()
        self.text, at = "", 0
        for function in FUNCTION.finditer(self.code):
            self.function = function[1]
            self.text += source[at:function.start(2)] + self.body(*function.span(2))
            at = function.end(2)
        self.text += source[at:]

    def mutant(self, start, end, how):
        """The id stays the same while other lines of the file change."""
        change = f"{how}: {' '.join(self.source[start:end].split())}"
        name = f"{self.path} {self.function} {change}"
        self.seen[name] += 1
        number = hashlib.sha1(f"{name} {self.seen[name]}".encode()).hexdigest()[:12]
        line = self.source.count("\n", 0, end) + 1
        self.mutants.append(Mutant(number, self.path, line, self.function, change))
        return f'"{number}"'

    def outermost(self, pattern, start, end):
        """The matches that no bracket encloses."""
        depth = 0
        for match in re.compile(rf"({pattern})|[][(){{}}]").finditer(self.code, start, end):
            if match[1] and depth == 0:
                yield match
            depth += (match[0] in "([{") - (match[0] in ")]}")

    def first(self, pattern, start, end):
        return next(self.outermost(pattern, start, end), None)

    def forced(self, start, end, values):
        text = self.expression(start, end)
        for value in values:
            mutant = self.mutant(start, end, "true" if value else "false")
            text = f"MUTANT_FORCED({mutant}, ({text}), {int(value)})"
        return text

    def condition(self, start, end, values):
        """Leaves out what the mutants of its operands say already."""
        if self.first(r"\|\|", start, end):
            values = []
        elif self.first("&&", start, end):
            values = [value for value in values if not value]
        return self.forced(start, end, values)

    def expression(self, start, end):
        if self.first(r",|\s[-+|&]?=\s", start, end):
            return self.source[start:end]
        if mark := self.first(r"\s+\?", start, end):
            rest = self.source[mark.start():end]
            return self.condition(start, mark.start(), [] if '"' in rest else [False, True]) + rest
        for operator, neutral in ((r"\s+\|\|\s+", False), (r"\s+&&\s+", True)):
            text, at = "", start
            for mark in self.outermost(operator, start, end):
                text += self.forced(at, mark.start(), [neutral]) + mark[0]
                at = mark.end()
            if text:
                return text + self.forced(at, end, [neutral])
        if self.code[start] == "(" and self.first(r"\)", start + 1, end).end() == end:
            return f"({self.expression(start + 1, end - 1)})"
        return self.comparison(start, end)

    def comparison(self, start, end):
        text, mark = self.source[start:end], self.first(r"\s[<>]=?\s", start, end)
        if not mark or TIME.search(text) or (text.endswith(" 0") and "compare" not in text):
            return text
        return (f"MUTANT_BOUNDARY({self.mutant(start, end, 'boundary')}, "
                f"({self.source[start:mark.start()]}),{mark[0]}, ({self.source[mark.end():end]}))")

    def statement(self, start, end):
        text = self.source[start:end]
        if IGNORED.match(text) or text.startswith(("static ", "enum {")):
            return text
        if mark := self.first(r"\breturn\s+|\s[-+|&]?=\s+", start, end):
            text = self.source[start:mark.end()] + self.expression(mark.end(), end)
        if EFFECT.match(self.code, start, end):
            return f"MUTANT_DROPPED({self.mutant(start, end, 'dropped')}, {text})"
        return text

    def head(self, keyword, start, end):
        if keyword == "while":
            return self.expression(start, end)
        if keyword != "if" or IGNORED.match(self.code[end + 1:end + 80].lstrip()):
            return self.source[start:end]
        leaves = re.match(r"\)\s+(return|continue|break)", self.code[end:end + 80])
        return self.condition(start, end, [False] if leaves else [False, True])

    def body(self, at, end):
        text = ""
        while at < end:
            if match := BETWEEN.match(self.code, at, end):
                text, at = text + self.source[at:match.end()], match.end()
            elif match := HEAD.match(self.code, at, end):
                close = self.first(r"\)", match.end(), end).start()
                text, at = text + match[0] + self.head(match[1], match.end(), close) + ")", close + 1
            else:
                close = self.first(";", at, end).start()
                text, at = text + self.statement(at, close), close
        return text
