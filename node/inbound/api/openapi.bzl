"""Embeds a fragment of the OpenAPI description in the program."""

def openapi_fragment(name, src, symbol):
    """Generates NAME.cc, which defines `const char holdfast::node::SYMBOL[]` as the text of `src`.

    Add it to the `generated` sources of the directory's library, declare the symbol `extern`, and pass it to
    ApiRouter::Describe().
    """
    native.genrule(
        name = name,
        srcs = [src],
        outs = [name + ".cc"],
        cmd = """(
          printf 'namespace holdfast::node {\\nextern const char SYMBOL[];\\nconst char SYMBOL[] = R"embedded('
          cat $<
          printf ')embedded";\\n}\\n'
        ) > $@""".replace("SYMBOL", symbol),
    )
