/* Prints isal_parity.txt: parity as ISA-L computes it, for every code. The file is a stored format's golden bytes, so
 * this is for checking it, not for replacing it. With Debian's libisal-dev (the file is from 2.30.0), in this folder:
 *
 *     cc isal_parity.c -lisal -o /tmp/isal_parity && /tmp/isal_parity | diff - isal_parity.txt
 *
 * A line has k, a parity shard's number and its payload. That does not depend on m, so k+(16-k) covers all codes. */
#include <isa-l/erasure_code.h>
#include <stdint.h>
#include <stdio.h>

enum { WIDTH = 16, PAYLOAD = 67 };

int main(void) {
    for (int k = 1; k < WIDTH; k++) {
        unsigned char buffer[WIDTH * PAYLOAD] = {0}, *shards[WIDTH];
        unsigned char matrix[WIDTH * WIDTH], tables[32 * WIDTH * WIDTH];
        /* The blob is `noise` of main.rs, with as much padding as a blob can have. */
        uint32_t state = 1;
        for (int at = 0; at < k * PAYLOAD - (k - 1); at++) {
            state = state * 1664525 + 1013904223;
            buffer[at] = state >> 24;
        }
        for (int number = 0; number < WIDTH; number++) shards[number] = buffer + number * PAYLOAD;
        gf_gen_cauchy1_matrix(matrix, WIDTH, k);
        ec_init_tables(k, WIDTH - k, matrix + k * k, tables);
        ec_encode_data(PAYLOAD, k, WIDTH - k, tables, shards, shards + k);
        for (int number = k; number < WIDTH; number++) {
            printf("%d %d ", k, number);
            for (int at = 0; at < PAYLOAD; at++) printf("%02x", shards[number][at]);
            printf("\n");
        }
    }
    return 0;
}
