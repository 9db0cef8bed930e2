// The instances that the precompiled headers declare (ops/bazel/precompiled/rules.bzl). Those of
// the shared library lack the format specifications of C++23.
#include <format>

#if _GLIBCXX_RELEASE == 16 && !defined(__clang__)
namespace std::__format {
template _Sink_iter<char> __do_vformat_to<char, 1>(_Sink_iter<char>, string_view, format_context&);
template _Sink_iter<wchar_t> __do_vformat_to<wchar_t, 1>(_Sink_iter<wchar_t>, wstring_view,
                                                         wformat_context&);
}  // namespace std::__format
#endif
