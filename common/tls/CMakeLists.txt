dc_library(dc_trust trust.c LIBS dc_base)
dc_library(dc_tls cert.c digest.c link.c keyring.c keyring_sys.c token.c voucher.c LIBS dc_trust PkgConfig::OPENSSL)
