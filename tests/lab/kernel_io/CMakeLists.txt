# A checker of what programs in several sites see through the kernel.
dc_library(dc_kernel_io_check history.c check_word.c check_words.c check_size.c check_appends.c least_size.c
	LIBS dc_base)
dc_executable(kernel_io kernel_io_sys.c user_sys.c plan.c handle_sys.c report_sys.c
	LIBS dc_kernel_io_check PkgConfig::URING)
dc_unit_test(kernel_io_check check_test.c LIBS dc_kernel_io_check)
