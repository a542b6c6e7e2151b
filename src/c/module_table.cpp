// The only file of the C API that links to the optional modules.
#include "c/modules.hpp"

namespace varve::inline v0::c {

const Modules varve_c_module_table{
#ifdef VARVE_C_HAS_COMPRESS
    .all_codecs = compress::all_codecs,
    .parse_compression = compress::parse_compression,
#endif
#ifdef VARVE_C_HAS_ENCRYPT
    .make_cipher = encrypt::make_cipher,
    .load_key_file = encrypt::load_key_file,
#endif
};

}  // namespace varve::inline v0::c
