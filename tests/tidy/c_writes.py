"""Finds the struct fields that C code writes, from its text alone. rooms.py states the rules.

This is no C parser. It relies on the house style: a function's braces are in column one, a block is indented by
tabs, and structs have no typedef. A write whose struct it cannot tell is reported, never skipped.
"""

import re
from collections import Counter, namedtuple

NOT_CODE = re.compile(r"""/\*.*?\*/|//[^\n]*|"(?:\\.|[^"\\\n])*"|'(?:\\.|[^'\\\n])+'""", re.S)
TOKEN = re.compile(r"#define \w+\([^)]*\)|\w+|->|\+\+|--|&&|\|\||<<=|>>=|[-+*/%&|^<>=!]=|\S")
DIRECTIVE = re.compile(r"^#(?:.*\\\n)*.*", re.M)
MACRO = re.compile(r"^#define (\w+)(\([^)]*\))((?:.*\\\n)*.*)", re.M)
SIGNATURE = re.compile(r"^(\w[\w \t*]*?[ *])(\w+)\(((?:[^;{}()]|\([^;{}()]*\))*)\)[\w (),]*(;|\n\{$)", re.M)
STRUCT = re.compile(r"^(?:struct|union) \w+ \{", re.M)
ASSIGNS = {"=", "+=", "-=", "*=", "/=", "%=", "&=", "|=", "^=", "<<=", ">>=", "++", "--"}
OPENS, CLOSES = {"(", "[", "{"}, {")", "]", "}"}
KEYWORDS = {"return", "if", "while", "for", "switch", "else", "case", "do"}

# Functions and macros whose declarations are not in the repository.
ONLY_READ = re.compile(r"sizeof|ARRAY_LEN|container_of|offsetof|CHECK|mem(cmp|chr|mem)|"
                       r"str(n?cmp|n?len|r?chr|str|to\w+)|"
                       r"HASH_(FIND|ITER|COUNT|ADD)\w*|json_(string\w*|pack)|XXH\w+|log_\w+|inet_ntop")
WRITE_FIRST = re.compile(r"mem(set|cpy|move)|v?snprintf|qsort")
LIST_CHANGE = re.compile(r"(?:DL|LL|CDL)_(?:APPEND|PREPEND|DELETE|CONCAT|INSERT|REPLACE|SORT)[A-Z_]*(2?)")
HASH_CHANGE = re.compile(r"HASH_(?:ADD|DEL|CLEAR|REPLACE|SORT|SRT)\w*")
ALLOCATES = re.compile(r"mem_new\w*")

# struct: None for every type that is not a struct of the area.
Type = namedtuple("Type", "struct stars dims", defaults=(None, 0, 0))
# steps: the (struct, field) pairs from the last pointer to here; None if it is in no shared object.
Value = namedtuple("Value", "type steps", defaults=(Type(), None))
Function = namedtuple("Function", "name start end")
UNKNOWN = Value(None)


class Struct:
    def __init__(self, name):
        self.name, self.fields, self.embedded = name, {}, []

    def is_part(self):
        """Embedded in one place only: its fields are fields of the struct around it."""
        return len(self.embedded) == 1


class Tokens:
    """A piece of code, with the partner of each bracket."""

    def __init__(self, code, start, end):
        found = list(TOKEN.finditer(code, start, end))
        self.text = [";" if m.group()[0] == "#" else m.group() for m in found] + [";", ";"]
        self.at = [m.start() for m in found]
        self.partner, opened = {}, []
        for i, t in enumerate(self.text):
            if t in OPENS:
                opened.append(i)
            elif t in CLOSES and opened:
                self.partner[opened.pop()] = i

    def split(self, i, end, separator):
        """The ranges between separators that are in no brackets."""
        first = i
        while i < end:
            if self.text[i] == separator:
                yield first, i
                first = i + 1
            i = self.partner.get(i, i) + 1
        if first < end:
            yield first, end


def blank(found):
    return re.sub(r"[^\n]", " ", found.group())


def placeholder(found):
    """For a comment or a literal. Line numbers stay."""
    return "\n" * found.group().count("\n") + (" " if found.group()[0] == "/" else "0")


def is_name(token):
    return token[0].isalpha() or token[0] == "_"


class Source:
    def __init__(self, path, raw):
        self.path = path
        self.code = NOT_CODE.sub(placeholder, raw)
        self.structs = {}      # those of a .c file
        self.signatures = {}   # name: (text of the result, texts of the parameters)
        self.functions = []
        for m in SIGNATURE.finditer(self.code):
            self.signatures[m[2]] = m[1], re.sub(r"\([^()]*\)", "", m[3]).split(",")
            if m[4] != ";":
                self.functions.append(Function(m[2], m.start(3), self.code.find("\n}", m.end())))
        self.macros = [Function(m[1], m.start(3), m.end()) for m in MACRO.finditer(self.code)
                       if not any(f.start < m.start() < f.end for f in self.functions)]

    def line(self, at):
        return self.code.count("\n", 0, at) + 1


class Area:
    """The structs and signatures of some sources. `outside`: signatures of the headers that they include."""

    def __init__(self, sources, outside):
        self.structs, self.signatures, self.defined, self.all = {}, dict(outside), set(), []
        for s in sources:
            for name in re.findall(r"\b(?:struct|union) (\w+) \{", s.code):
                self.all.append(Struct(name))
                (self.structs if s.path.endswith(".h") else s.structs)[name] = self.all[-1]
            self.defined.update(f.name for f in s.functions)
            if s.path.endswith(".h"):
                self.signatures.update(s.signatures)
        names = Counter(s.name for s in self.all)
        self.structs.update((s.name, s) for s in self.all if names[s.name] == 1)  # a header may point to these
        for s in sources:
            code = DIRECTIVE.sub(blank, s.code)
            for m in STRUCT.finditer(code):
                line_end = code.find("\n", m.start())
                one_line = code[line_end - 2:line_end] == "};"
                t = Tokens(code, m.start(), line_end if one_line else code.find("\n}", m.start()) + 2)
                self.read_struct(s, t, 2, self.struct(s, t.text[1]))
        count = Counter(name for s in self.all for name in s.fields)
        self.only_struct_with = {name: s for s in self.all for name in s.fields if count[name] == 1}
        self.field_names = set(count)

    def struct(self, source, name):
        return source.structs.get(name) or self.structs.get(name)

    def signature(self, source, name):
        return source.signatures.get(name) or self.signatures.get(name)

    def read_struct(self, source, t, brace, struct):
        for i, end in t.split(brace + 1, t.partner[brace], ";"):
            while t.text[i].isupper() and t.text[i + 1] == "(":  # fields that a macro makes
                i = t.partner[i + 1] + 1
            i += t.text[i] == "const"
            inner = None
            if t.text[i] in ("struct", "union"):
                named = t.text[i + 1] != "{"
                inner = self.struct(source, t.text[i + 1]) if named else Struct("")
                i += 1 + named
                if t.text[i] == "{":
                    self.all += [] if named else [inner]
                    self.read_struct(source, t, i, struct if t.partner[i] + 1 == end else inner)
                    i = t.partner[i] + 1
            for first, last in t.split(i, end, ","):
                self.read_field(t.text[first:last], struct, inner)

    @staticmethod
    def read_field(words, struct, inner):
        if "(" in words and words[words.index("(") + 1] == "*":
            struct.fields[words[words.index("(") + 2]] = Type()
            return
        before = words[:min([words.index(w) for w in "[:" if w in words] + [len(words)])]
        struct.fields[before[-1]] = Type(inner, before.count("*"), words.count("["))
        if inner and "*" not in before:
            inner.embedded.append((struct, before[-1]))


class Body:
    """One function or macro. writes() gives (position, steps); steps are None if the struct is unknown."""

    def __init__(self, area, source, function):
        self.area, self.source = area, source
        self.t = Tokens(source.code, function.start, function.end)
        self.text = self.t.text
        self.is_macro = function in source.macros
        self.variables = {}
        self.declarators = set()  # the stars in declarations
        self.new_until = {}  # variable: up to this position it points to a new object

    def declare(self, i):
        """At `struct`. The names that follow have this type from here on."""
        text, struct = self.text, self.area.struct(self.source, self.text[i + 1])
        i += 2
        while True:
            stars = 0
            while text[i] in ("*", "const"):
                stars += text[i] == "*"
                self.declarators.add(i)
                i += 1
            if not is_name(text[i]) or text[i + 1] not in (",", ";", "=", ")", "[", "UNUSED"):
                return
            array, parameter = text[i + 1] == "[", i < self.body
            self.variables[text[i]] = Type(struct, stars + (array and parameter), int(array and not parameter))
            if parameter and text[i] == "out":
                self.new_until["out"] = self.t.at[-1]
            while text[i] not in (",", ";", ")"):
                i = self.t.partner.get(i, i) + 1
            if text[i] != "," or i < self.body:
                return
            i += 1

    def named_type(self, words):
        name = words[words.index("struct") + 1] if "struct" in words else ""
        return Type(self.area.struct(self.source, name), words.count("*"))

    @staticmethod
    def pointee(v):
        if v.type is None:
            return v
        struct, stars, dims = v.type
        if dims:
            return Value(Type(struct, stars, dims - 1), v.steps)
        if struct and stars == 1:
            return Value(Type(struct), ())
        return Value(Type(struct, max(stars - 1, 0)), v.steps)  # an array that the field owns

    def member(self, v, name, arrow):
        if v.type is None:
            struct = self.area.only_struct_with.get(name)
            if not struct:
                return v if name in self.area.field_names else Value()
            v = Value(Type(struct), ())
        elif arrow:
            v = self.pointee(v) if v.type.struct else Value()
        struct = v.type.struct
        if not struct:
            return Value(Type(), v.steps)
        return Value(struct.fields.get(name, Type()), None if v.steps is None else (*v.steps, (struct, name)))

    def primary(self, i):
        text, partner = self.text, self.t.partner
        if text[i] == "(":
            end = partner.get(i, i)
            if text[i + 1] == "(" and text[i + 2] in ("struct", "const"):
                return Value(self.named_type(text[i + 2:partner[i + 1]])), end + 1
            v, after = self.operand(i + 1)
            return (v if after == end else UNKNOWN), end + 1
        if text[i + 1] != "(":
            known = self.variables.get(text[i])
            return (Value(known) if known else UNKNOWN if self.is_macro else Value()), i + 1
        end = partner.get(i + 1, i + 1)
        if text[i] == "container_of":
            return Value(self.named_type(text[i + 2:end])._replace(stars=1)), end + 1
        signature = self.area.signature(self.source, text[i])
        return (Value(self.named_type(TOKEN.findall(signature[0]))) if signature else UNKNOWN), end + 1

    def operand(self, i):
        """What the tokens from i on name, and the token after them."""
        text = self.text
        if text[i] == "*":
            v, i = self.operand(i + 1)
            return (v if text[i] in ("++", "--") else self.pointee(v)), i
        if text[i] != "(" and not is_name(text[i]):
            return Value(), i
        v, i = self.primary(i)
        while True:
            if text[i] == "[":
                v, i = self.pointee(v), self.t.partner[i] + 1
            elif text[i] in ("->", "."):
                v, i = self.member(v, text[i + 1], text[i] == "->"), i + 2
            else:
                return v, i

    def note_new(self, variable, at):
        """It stays new to the end of the block that allocates it."""
        code = self.source.code
        tabs = len(re.match(r"\t*", code[code.rfind("\n", 0, at) + 1:at]).group())
        end = re.compile(r"\n(?!\t{%d}|\n|#)" % tabs).search(code, at)
        self.new_until[variable] = end.start() if end else at

    def initialises(self, i, end):
        words = self.text[i + (self.text[i] == "*"):end]
        return self.t.at[i] < self.new_until.get(words[0], 0) and "->" not in words[2:]

    def may_write_through(self, v, i, call):
        """The address of v is taken at token i: is that a write?"""
        text = self.text
        part = v.type.struct and v.type.struct.is_part() and not v.type.stars
        if text[i - 1] in ("==", "!="):
            return False
        if not call:
            start = i
            while start and text[start - 1] not in (";", "{", "}"):
                start -= 1
            return text[start] != "const" and not part
        name, argument = call
        if WRITE_FIRST.fullmatch(name):
            return argument == 0
        signature = self.area.signature(self.source, name)
        if ONLY_READ.fullmatch(name) or not signature:
            return not ONLY_READ.fullmatch(name)
        parameter = signature[1][min(argument, len(signature[1]) - 1)].strip()
        if parameter == "..." or re.fullmatch(r"const [^*]*\*?[^*]*|.*\*const \*\w+", parameter):
            return False
        return not (part and name in self.area.defined and re.fullmatch(r"struct \w+ \*(?!out$)\w+", parameter))

    def changed_by_macro(self, i):
        """The head of a list or table, and the links in its element; the target of memset() and the like."""
        name, text = self.text[i], self.text
        listed = LIST_CHANGE.fullmatch(name)
        ranges = list(self.t.split(i + 2, self.t.partner[i + 1], ","))
        arguments, words = [first for first, _ in ranges], ["".join(text[first:end]) for first, end in ranges]
        if listed:
            head = arguments[0]
            links = ["next"] if name[0] == "L" else ["prev", "next"]
            links = words[-len(links):] if listed[1] else links
        elif HASH_CHANGE.fullmatch(name):
            head, links = (arguments[0], ["hh"]) if name == "HASH_DEL" else (arguments[1], words[:1])
        elif WRITE_FIRST.fullmatch(name):
            v, end = self.operand(arguments[0])
            if v.type and v.type.stars and not v.type.dims and not self.initialises(arguments[0], end):
                yield self.pointee(v)
            return
        else:
            return
        v = self.operand(head)[0]
        yield v
        for link in links if v.type and v.type.struct else ():
            element = self.pointee(Value(v.type))
            for field in link.split("."):
                element = self.member(element, field, False)
            yield element

    def written_at(self, i, call):
        text = self.text
        v, end = self.operand(i)
        if text[end] == "=" and end == i + 1 and ALLOCATES.fullmatch(text[end + 1]):
            self.note_new(text[i], self.t.at[i])
        if v.steps is None and v.type is not None:
            return None
        if text[end] in ASSIGNS or text[i - 1] in ("++", "--"):
            through_pointer = text[i - 1] == "*" and text[end] not in ("++", "--")  # seen at the star
            simple = end == i + 1
            return None if through_pointer or simple or self.initialises(i, end) else v
        if v.type is None or self.initialises(i, end):
            return None
        if text[i - 1] == "&" and self.is_unary(i - 1):
            return v if text[end] not in ("==", "!=") and self.may_write_through(v, i - 1, call) else None
        return v if v.type.dims and self.may_write_through(v, i, call) else None

    def is_unary(self, i):
        before = self.text[i - 1]
        if before == ")":  # a cast, or the end of `if (...)`
            return self.text[i - 2] == "*" or self.text[i] == "*" and self.source.code[self.t.at[i] + 1] != " "
        return before in KEYWORDS or not (before[0].isalnum() or before[0] == "_" or before == "]")

    def writes(self):
        text, calls = self.text, [None]
        self.body = text.index("{") if "{" in text and not self.is_macro else 0
        for i, token in enumerate(text):
            found = ()
            if token in ("->", ".") or text[i - 1] in ("->", "."):
                continue
            if token == "struct":
                self.declare(i)
            elif token == "," and calls[-1]:
                calls[-1] = calls[-1][0], calls[-1][1] + 1
            elif token in CLOSES:
                calls = calls[:-1] or [None]
            elif token in OPENS:
                called = token == "(" and is_name(text[i - 1]) and text[i - 1] not in KEYWORDS
                if called:
                    found = self.changed_by_macro(i - 1)
                elif token == "(" and text[self.t.partner.get(i, i) + 1] in ("->", ".", "["):
                    found = [self.written_at(i, calls[-1])]
                calls.append((text[i - 1], 0) if called else calls[-1] if token == "(" else None)
            elif i < self.body or token in KEYWORDS or i in self.declarators:
                continue
            elif token == "*" and self.is_unary(i) and text[i - 1] != "*" or \
                    is_name(token) and text[i + 1] in ("->", ".", "[", "(", "="):
                found = [self.written_at(i, calls[-1])]
            for v in found:
                if v and v.type is None:
                    yield self.t.at[i], None
                elif v and v.steps:
                    yield self.t.at[i], v.steps
                elif v and v.steps == () and v.type.struct:
                    yield from ((self.t.at[i], ((v.type.struct, name),)) for name in v.type.struct.fields)
